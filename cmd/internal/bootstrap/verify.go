package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"

	"orch/engine/api"
)

// status returns the status of the host's daemon.
func (h *hostRun) status(ctx context.Context) (*api.HostStatus, error) {
	out, err := h.orch(ctx, h.HostState, nil, "status")
	if err != nil {
		return nil, err
	}
	s := &api.HostStatus{}
	return s, protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal([]byte(out), s)
}

// verify waits until the daemon is up with the right binary and supervisor, and
// the cluster sees that process up.
func (h *hostRun) verify(ctx context.Context) error {
	parent := ctx
	ctx, cancel := context.WithTimeout(ctx, h.Patience)
	defer cancel()
	last := "it does not answer"
	err := poll(ctx, func() (bool, error) {
		s, err := h.status(ctx)
		switch {
		case ctx.Err() != nil:
			return false, nil // the previous reason says more than the timeout
		case err != nil:
			last = err.Error()
		case s.State == api.HostLocked:
			return false, errors.New("its keys are locked: `orch cluster unlock` on the host, then run this again")
		case s.State != api.HostRunning:
			last = "it is " + s.State + colon(s.Reason)
		default:
			p, err := process(ctx, h.shell, h.Options)
			if err != nil {
				return false, err
			}
			last = p.problem(h.Facts, h.Binaries[h.Facts.Arch])
			if last == "" {
				last = h.whyNotSeen(ctx, s.NodeId, p.PID)
			}
		}
		return last == "", nil
	})
	if err != nil && parent.Err() == nil && ctx.Err() != nil {
		return fmt.Errorf("after %s: %s", h.Patience, last)
	}
	return err
}

// whyNotSeen returns why the cluster doesn't see the node up with a process, or "".
// For seconds after a restart it sees the previous process.
func (h *hostRun) whyNotSeen(ctx context.Context, id string, pid int) string {
	c, err := h.cluster(ctx, h.Patience)
	if err != nil {
		return err.Error()
	}
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return err.Error()
	}
	for _, n := range nodes {
		if n.Id != id {
			continue
		}
		switch seen := int(n.Facts.GetPid()); {
		case n.Status != api.NodeUp:
			return "the cluster sees it as " + n.Status + colon(n.StatusReason)
		case seen != 0 && seen != pid: // older versions of orch don't report it
			return "its new process is not connected to the cluster yet"
		default:
			return ""
		}
	}
	return "the cluster does not know it"
}

// log returns the end of orch's log if this run has started orch, or "".
func (h *hostRun) log(ctx context.Context) string {
	if !h.started {
		return ""
	}
	script := `tail -n 5 "$1/orch.log"`
	if h.Facts.Init == initSystemd {
		script = "journalctl -u " + unitName + " -n 5 --no-pager -o cat"
	}
	out, _ := h.shell.Output(context.WithoutCancel(ctx), script, nil, h.DataDir)
	return strings.TrimSpace(out)
}
