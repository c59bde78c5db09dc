package bootstrap

import (
	"context"
	"fmt"
	"slices"

	"orch/engine/api"
)

// Reset removes orch from the hosts: each leaves its cluster, which stops its
// tasks, then the service, the binary and the data folder are removed. Workers
// go first, in parallel; engines follow one by one, even if the cluster refuses.
// What stays in Docker is reported, or deleted with DeleteData.
func Reset(ctx context.Context, o Options) (*Result, error) {
	r, err := newRun(&o)
	if err != nil {
		return nil, err
	}
	defer r.disconnect()
	r.probeAll(ctx)
	result := &Result{}
	var workers, engines []*HostState
	for _, s := range r.all {
		if s.Err != nil {
			result.Findings = append(result.Findings, Finding{Host: s.Host, Error: true, Text: s.Err.Error()})
			r.fail(s.Host, s.Err)
			continue
		}
		ops := resetPlan(s, &o)
		result.Plans = append(result.Plans, HostPlan{s.Name, s.Role, ops})
		if _, _, role := s.Facts.member(); role == api.RoleEngine {
			engines = append(engines, s)
		} else {
			workers = append(workers, s)
		}
	}
	if o.Findings != nil {
		o.Findings(result.Findings)
	}
	one := func(s *HostState) {
		h := &hostRun{run: r, HostState: s}
		changed, err := h.reset(ctx, resetPlan(s, &o))
		switch {
		case err != nil:
			r.fail(s.Host, err)
			r.say(Event{Host: s.Name, Op: h.current, State: EventFailed, Text: err.Error()})
			return
		case o.DryRun:
			return
		case !changed:
			r.say(Event{Host: s.Name, State: EventDone, Text: "nothing to do"})
			return
		}
		id, _, role := s.Facts.member()
		r.mu.Lock()
		if role == api.RoleEngine && !slices.Contains(result.Left, id) {
			result.Left = append(result.Left, id)
		}
		result.Rehearsal = result.Rehearsal || s.Facts.Restored != nil && s.Facts.Restored.Rehearsal
		result.Changed++
		r.mu.Unlock()
		r.say(Event{Host: s.Name, State: EventDone, Text: "removed"})
	}
	each(ctx, o.Parallel, workers, one)
	slices.Reverse(engines) // so that the cluster's first engine, mostly the first line, goes last
	each(ctx, 1, engines, one)
	if !o.DryRun {
		result.Failed = r.failures()
	}
	return result, ctx.Err()
}

// resetPlan returns the steps that remove what is on a host.
func resetPlan(s *HostState, o *Options) []Op {
	f := s.Facts
	var ops []Op
	if id, _, _ := f.member(); id != "" {
		ops = append(ops, Op{OpLeave, "stop its tasks and remove it from its cluster"})
	}
	if f.Binary != "" || f.Unit != "" || f.Supervisor != "" || f.Data || f.Lock != "" {
		ops = append(ops, Op{OpRemove, fmt.Sprintf("remove the service, %s and %s", o.binary(), o.DataDir)})
	}
	if o.DeleteData {
		ops = append(ops, Op{OpDelete, "delete its volumes and images in Docker"})
	}
	return ops
}

// reset executes the plan of a host, unless it is a dry run, and reports what stays in its Docker.
func (h *hostRun) reset(ctx context.Context, ops []Op) (changed bool, err error) {
	h.current = OpRemove
	owned, err := h.readOwnership(ctx)
	if err != nil {
		return false, err
	}
	isOwn := func(r remnant) bool { return r.isOwn }
	remains, unlisted := h.listRemains(ctx, owned)
	if unlisted != nil && h.DeleteData {
		return false, fmt.Errorf("%w; --delete-data needs a running Docker, and its command line client", unlisted)
	}
	changed = len(ops) > 0 && (ops[0].Kind != OpDelete || slices.ContainsFunc(remains, isOwn)) && !h.DryRun
	if changed {
		if err := h.saveOwnership(ctx, owned); err != nil { // a full disk must not prevent the reset
			h.warn(OpRemove, "a later --delete-data won't find what stays in Docker: %v", err)
		}
		if err := h.dismantle(ctx, ops, owned); err != nil {
			return false, err
		}
		remains, unlisted = h.listRemains(ctx, owned)
	}
	h.reportRemains(remains)
	if unlisted != nil {
		h.warn(OpRemove, "some data may stay: %v", unlisted)
	} else if err = h.unmarkRehearsal(ctx, remains); err == nil && !h.DryRun && !slices.ContainsFunc(remains, isOwn) {
		err = h.saveOwnership(ctx, ownership{})
	}
	return changed, err
}

func (h *hostRun) dismantle(ctx context.Context, ops []Op, owned ownership) error {
	h.current = OpLock
	if h.Facts.Lock == "" && ops[0].Kind != OpDelete { // OpRemove releases the lock
		if err := h.acquire(ctx); err != nil {
			return err
		}
	}
	for _, op := range ops {
		h.current = op.Kind
		h.say(Event{Host: h.Name, Op: op.Kind, State: EventStarted, Text: op.Text})
		var err error
		switch op.Kind {
		case OpLeave:
			err = h.leave(ctx)
		case OpDelete:
			err = h.deleteRemains(ctx, owned)
		default:
			_, err = h.shell.Output(ctx, removeScript, nil, h.DataDir, h.binary(), h.supervisor(), unitPath, h.lock())
		}
		if err != nil {
			return fmt.Errorf("cannot %s: %w", op.Text, err)
		}
	}
	return nil
}

// leave removes the host from its cluster, by force if the cluster refuses.
func (h *hostRun) leave(ctx context.Context) error {
	_, err := h.orch(ctx, h.HostState, nil, "leave")
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	if _, err := h.orch(ctx, h.HostState, nil, "leave", "--force"); err != nil {
		h.warn(OpLeave, "it could not leave its cluster, and its tasks may keep running: %v", err)
	}
	return nil
}
