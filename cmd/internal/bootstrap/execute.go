package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
)

// execute executes the plans: on the first engine of a new cluster, or on the stopped engines of one without a quorum,
// then on the others in parallel.
func (r *run) execute(
	ctx context.Context, good, stopped []*HostState, first *HostState, plans map[*HostState][]Op,
) error {
	rest := slices.DeleteFunc(slices.Clone(good), func(s *HostState) bool {
		return s == first || slices.Contains(stopped, s)
	})
	if len(stopped) > 0 {
		if err := r.revive(ctx, stopped, plans); err != nil {
			for _, s := range rest {
				r.fail(s.Host, errors.New("the cluster has no quorum"))
			}
			return err
		}
	}
	if first != nil {
		r.executeOn(ctx, first, plans[first])
		if err := r.failed[first.Host]; err != nil {
			for _, s := range r.all {
				r.fail(s.Host, errors.New("the cluster could not be created"))
			}
			return fmt.Errorf("the cluster could not be created on %s, so no other host can join: %w", first, err)
		}
	}
	r.executeInParallel(ctx, rest, plans)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	r.setPublicAddresses(ctx, good, plans)
	// A restore goes on even if no context could be saved, because it reaches the cluster over SSH.
	return errors.Join(r.saveCredentials(ctx, good), r.finishRestore(ctx))
}

// executeInParallel executes the plans of hosts. Stopped engines go first, so that the quorum has them while the others
// restart. Engines that become workers go last, because the cluster refuses to give up its only engine before the
// successor has that role.
func (r *run) executeInParallel(ctx context.Context, hosts []*HostState, plans map[*HostState][]Op) {
	var stopped, others, demoted []*HostState
	for _, s := range hosts {
		switch {
		case s.isEngine(r.id) && s.Role != api.RoleEngine:
			demoted = append(demoted, s)
		case s.isEngine(r.id) && !s.Facts.isDaemonUp():
			stopped = append(stopped, s)
		default:
			others = append(others, s)
		}
	}
	executePlan := func(s *HostState) { r.executeOn(ctx, s, plans[s]) }
	each(ctx, r.Parallel, stopped, executePlan)
	for _, s := range stopped {
		if r.failed[s.Host] != nil {
			r.restarting = s // the new binary may be why, and then it would take the other engines down too
		}
	}
	each(ctx, r.Parallel, others, executePlan)
	each(ctx, r.Parallel, demoted, executePlan)
}

// saveCredentials has the caller save an operator's credentials.
func (r *run) saveCredentials(ctx context.Context, good []*HostState) error {
	if r.Credentials == nil || r.Join != nil {
		return nil
	}
	c, err := r.cluster(ctx, r.Patience)
	if err != nil {
		return err
	}
	info, err := c.Info(ctx)
	if err != nil {
		return err
	}
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return err
	}
	sign := func(ctx context.Context, name string, csr []byte) (*api.OperatorCredentials, error) {
		return r.operator(ctx, good, name, csr)
	}
	if err := r.Credentials(ctx, info, nodes, sign); err != nil {
		return fmt.Errorf("the hosts are nodes, but no context could be saved: %w", err)
	}
	return nil
}

// executeOn executes the plan of one host, under its lock.
func (r *run) executeOn(ctx context.Context, s *HostState, ops []Op) {
	if len(ops) == 0 {
		r.say(Event{Host: s.Name, State: EventDone, Text: "nothing to do"})
		return
	}
	(&hostRun{run: r, HostState: s, ops: ops}).execute(ctx)
}

// execute executes the plan and reports its result.
func (h *hostRun) execute(ctx context.Context) {
	h.ops = slices.DeleteFunc(slices.Clone(h.ops), isPublic) // setPublicAddresses does that once all hosts are done
	if len(h.ops) == 0 {
		return
	}
	if err := h.do(ctx); err != nil {
		h.fail(h.Host, err)
		text := err.Error()
		if log := h.log(ctx); log != "" {
			text += "\n" + log
		}
		h.say(Event{Host: h.Name, Op: h.current, State: EventFailed, Text: text})
		return
	}
	var kinds []string
	for _, op := range h.ops {
		kinds = append(kinds, op.Kind)
	}
	h.say(Event{Host: h.Name, State: EventDone, Text: strings.Join(kinds, ", ")})
}
