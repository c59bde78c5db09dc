package bootstrap

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"orch/engine/api"
	"orch/internal/shellwords"
)

// hostRun executes the plan of one host.
type hostRun struct {
	*run
	*HostState
	ops     []Op
	current string // kind of the op in progress
	// elected, if set, waits until the engines that start together have a leader.
	elected func() error

	identity     *identity
	started      bool // this run has started orch, so its log may explain a failure
	holdsRolling bool // it holds run.rolling
	creates      bool // this run creates the cluster on it
}

// do executes the host's steps under its lock, until one fails.
func (h *hostRun) do(ctx context.Context) (err error) {
	h.current = OpLock
	if err := h.acquire(ctx); err != nil {
		return err
	}
	defer h.release(ctx)
	defer h.endTurn()
	for _, op := range h.ops {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		h.current = op.Kind
		if op.Kind == OpRestart {
			if err := h.awaitTurn(ctx); err != nil {
				return err
			}
		}
		h.say(Event{Host: h.Name, Op: op.Kind, State: EventStarted, Text: op.Text})
		if err := h.op(ctx, op); err != nil {
			return fmt.Errorf("cannot %s: %w", op.Text, err)
		}
	}
	return nil
}

func (h *hostRun) op(ctx context.Context, op Op) error {
	// A change to a node needs a leader, so it waits while another host restarts its engine.
	changesNode := op.Kind == OpAdmit || op.Kind == OpRole || op.Kind == OpLabels
	if changesNode && !h.holdsRolling {
		h.rolling.RLock()
		defer h.rolling.RUnlock()
	}
	switch op.Kind {
	case OpDocker:
		return h.installPackages(ctx, OpDocker, dockerScript)
	case OpRestic:
		return h.restic(ctx)
	case OpUpload:
		return h.upload(ctx, h.Binaries[h.Facts.Arch])
	case OpService:
		return h.service(ctx)
	case OpLeave:
		return h.awaitRemoval(ctx)
	case OpIdentity:
		return h.prepare(ctx)
	case OpCreate:
		h.creates = true
		return h.create(ctx)
	case OpRestore:
		h.creates = true
		return h.restore(ctx)
	case OpAdmit:
		return h.admit(ctx)
	case OpStart, OpRestart:
		return h.start(ctx)
	case OpRole:
		return h.update(ctx, &api.UpdateNodeRequest{Role: h.Role})
	case OpLabels:
		return h.update(ctx, &api.UpdateNodeRequest{Labels: h.Labels})
	case OpVerify:
		return h.awaitReady(ctx)
	}
	panic("bootstrap: unknown op " + op.Kind)
}

// awaitReady waits until the cluster sees the node up. The founder then reports its SSH host key.
func (h *hostRun) awaitReady(ctx context.Context) error {
	if h.elected != nil {
		if err := h.elected(); err != nil {
			return err
		}
	}
	if err := h.verify(ctx); err != nil {
		return err
	}
	if h.holdsRolling {
		h.restarting = nil
	}
	if !h.creates {
		return nil
	}
	// Other hosts send their host keys when they are admitted.
	return h.update(ctx, &api.UpdateNodeRequest{HostKey: h.Facts.HostKey})
}

func (h *hostRun) warn(op, format string, args ...any) {
	h.say(Event{Host: h.Name, Op: op, State: EventWarning, Text: fmt.Sprintf(format, args...)})
}

// orch runs `orch host COMMAND` on a host, with its data folder.
func (r *run) orch(
	ctx context.Context, s *HostState, stdin io.Reader, command string, args ...string,
) (string, error) {
	args = append([]string{command, "--dir", r.DataDir}, args...)
	script := r.binary() + ` host "$@"`
	if s.Addr == "" {
		script = GuessedVariable + "=1 " + script
	}
	if command == "restore" { // it downloads all images in silence, and notices by itself if restic stalls
		return s.shell.WithoutTimeout().Output(ctx, script, stdin, args...)
	}
	return s.shell.Output(ctx, script, stdin, args...)
}

// GuessedVariable is set for `orch host` if the operator hasn't chosen the address in --advertise. It isn't a flag, as
// the hosts may get an older orch.
const GuessedVariable = "ORCH_ADDRESS_GUESSED"

// acquire takes the host's lock.
func (h *hostRun) acquire(ctx context.Context) error {
	owner := fmt.Sprintf("%s, since %s", h.Owner, time.Now().UTC().Format(time.RFC3339))
	_, err := h.shell.Output(ctx, lockScript, nil, h.lock(), owner)
	return err
}

// releaseTimeout bounds how long a run that ends waits for a host.
const releaseTimeout = 15 * time.Second

func (h *hostRun) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if _, err := h.shell.Output(ctx, `rm -rf "$1"`, nil, h.lock()); err != nil {
		h.warn(OpLock, "cannot release its lock: %v: rm -r %s", err, shellwords.Quote(h.lock()))
	}
}

func (h *hostRun) upload(ctx context.Context, b *Binary) error {
	f, err := os.Open(b.Path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = h.shell.Output(ctx, putScript, f, h.binary(), b.Sum, modeProgram)
	return err
}

// Modes of files that are put on hosts.
const (
	modeProgram = "755"
	modeFile    = "644"
)

func (h *hostRun) putText(ctx context.Context, path, text, mode string) error {
	_, err := h.shell.Output(ctx, putScript, strings.NewReader(text), path, sum(text), mode)
	return err
}

// service installs what starts orch at boot and restarts it.
func (h *hostRun) service(ctx context.Context) error {
	if h.Facts.Init == initSystemd {
		if err := h.putText(ctx, unitPath, h.unit(), modeFile); err != nil {
			return err
		}
		_, err := h.shell.Output(ctx, "systemctl daemon-reload && systemctl enable -q "+unitName, nil)
		return err
	}
	if err := h.putText(ctx, h.supervisor(), h.supervise(), modeProgram); err != nil {
		return err
	}
	if _, err := h.shell.Output(ctx, bootScript, nil, h.Facts.Init, h.supervisor()); err != nil {
		h.warn(OpService, "it will not start after a reboot (%v): %s start", err, h.supervisor())
	}
	return nil
}

// awaitRemoval starts orch, which leaves once the cluster has told it that its node is removed.
func (h *hostRun) awaitRemoval(ctx context.Context) error {
	if err := h.start(ctx); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, h.Patience)
	defer cancel()
	var probeErr error
	err := poll(limited, func() (bool, error) {
		f, err := probe(limited, h.shell, h.Options)
		if limited.Err() == nil { // a probe that the timeout has cut off says nothing about the host
			probeErr = err
		}
		hasLeft := err == nil && f.clusterID() == "" && !f.isDaemonUp()
		return hasLeft, nil // a probe that has failed is repeated
	})
	if err == nil || ctx.Err() != nil {
		return err
	}
	if probeErr != nil {
		return fmt.Errorf("it is unknown after %s whether it has left the cluster: %w", h.Patience, probeErr)
	}
	return fmt.Errorf("it has not left the cluster after %s: let it reach an engine, and run this again; "+
		"`orch bootstrap --reset` with this host alone deletes its data folder instead", h.Patience)
}

// prepare creates the node's id and key.
func (h *hostRun) prepare(ctx context.Context) error {
	out, err := h.orch(ctx, h.HostState, nil, "prepare",
		"--name", h.Name, "--advertise", h.engineAddress(h.run.Port))
	if err != nil {
		return err
	}
	h.identity = &identity{}
	return json.Unmarshal([]byte(out), h.identity)
}

// create creates the cluster with this host as the first engine.
func (h *hostRun) create(ctx context.Context) error {
	if h.identity.ClusterID != "" {
		return nil // an earlier run has done it, and failed later
	}
	_, err := h.orch(ctx, h.HostState, nil, "init",
		"--name", h.Name, "--advertise", h.engineAddress(h.run.Port), "--cluster", h.Cluster)
	return err
}

// admit has the cluster sign the node's certificate request, and installs the certificate.
func (h *hostRun) admit(ctx context.Context) error {
	if h.identity.ClusterID != "" && h.identity.ClusterID == h.id {
		return nil // it has its certificate already
	}
	c, err := h.cluster(ctx, h.Patience)
	if err != nil {
		return err
	}
	former := h.predecessor()
	if former != nil {
		if err := h.vacate(ctx, c, former); err != nil {
			return err
		}
	}
	m, err := c.Admit(ctx, &api.AdmitRequest{
		Csr: h.identity.CSR, NodeId: h.identity.NodeID, Name: h.Name, Role: h.Role, Labels: inherited(h.Labels, former),
		EngineAddress: h.engineAddress(h.run.Port), HostKey: h.Facts.HostKey,
	})
	if err != nil {
		return err
	}
	if former != nil && former.Availability != api.NodeActive { // a drained or paused node stays so after a restore
		err := c.UpdateNode(ctx, &api.UpdateNodeRequest{Node: m.NodeId, Availability: former.Availability})
		if err != nil {
			return err
		}
	}
	b, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
	if err != nil {
		return err
	}
	_, err = h.orch(ctx, h.HostState, bytes.NewReader(b), "install")
	return err
}

// start starts or restarts orch.
func (h *hostRun) start(ctx context.Context) error {
	if err := h.markRehearsal(ctx); err != nil {
		return err
	}
	if err := h.takeOver(ctx); err != nil {
		return err
	}
	script := h.supervisor() + " restart"
	if h.Facts.Init == initSystemd {
		script = "systemctl restart " + unitName
	}
	_, err := h.shell.Output(ctx, script, nil)
	h.started = err == nil
	return err
}

// update changes what the cluster knows about the node.
func (h *hostRun) update(ctx context.Context, u *api.UpdateNodeRequest) error {
	c, err := h.cluster(ctx, h.Patience)
	if err != nil {
		return err
	}
	s, err := h.status(ctx)
	if err != nil {
		return err
	}
	u.Node = s.NodeId
	return c.UpdateNode(ctx, u)
}
