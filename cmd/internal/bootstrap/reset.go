package bootstrap

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/internal/prose"
)

// Reset removes orch from the hosts: each leaves its cluster, which stops its
// tasks, then the service, the binary and orch's files are removed. Workers
// go first, in parallel; engines follow one by one, even if the cluster refuses.
// What stays in Docker is reported, or deleted with DeleteData.
func Reset(ctx context.Context, o Options) (*Result, error) {
	r, err := newRun(&o)
	if err != nil {
		return nil, err
	}
	defer r.disconnect()
	if err := r.probeAll(ctx); err != nil {
		return nil, err
	}
	result := &Result{}
	var workers, engines []*HostState
	for _, s := range r.all {
		if err := checkResettable(s, &o); err != nil {
			result.Findings = append(result.Findings, Finding{Host: s.Host, Error: true, Text: err.Error()})
			r.fail(s.Host, err)
			continue
		}
		ops := resetPlan(s, &o)
		result.Plans = append(result.Plans, HostPlan{s.Name, s.Role, ops})
		if s.Facts.role() == api.RoleEngine {
			engines = append(engines, s)
		} else {
			workers = append(workers, s)
		}
	}
	if o.Findings != nil {
		o.Findings(result.Findings)
	}
	resetHost := func(s *HostState) { r.resetHost(ctx, s, result) }
	each(ctx, o.Parallel, workers, resetHost)
	slices.Reverse(engines) // so that the cluster's first engine, mostly the first line, goes last
	each(ctx, 1, engines, resetHost)
	if !o.DryRun {
		result.Failed = r.failures()
		result.MissingFlags = r.missingFlags()
	}
	return result, ctx.Err()
}

// checkResettable returns why a reset must leave a host alone, or nil.
func checkResettable(s *HostState, o *Options) error {
	if s.Err != nil {
		return s.Err
	}
	if err := s.Facts.checkDataDir(o); err != nil {
		return err
	}
	return s.Facts.checkBinDir(o)
}

// resetHost resets one host, and adds the outcome to the result, which r.mu guards meanwhile.
func (r *run) resetHost(ctx context.Context, s *HostState, result *Result) {
	h := &hostRun{run: r, HostState: s}
	changed, err := h.reset(ctx, resetPlan(s, r.Options))
	switch {
	case err != nil:
		r.fail(s.Host, err)
		r.say(Event{Host: s.Name, Op: h.current, State: EventFailed, Text: err.Error()})
		return
	case r.DryRun:
		return
	case !changed:
		r.say(Event{Host: s.Name, State: EventDone, Text: "nothing to do"})
		return
	}
	cluster := s.Facts.clusterID()
	r.mu.Lock()
	if s.isEngine(cluster) && !slices.Contains(result.Left, cluster) {
		result.Left = append(result.Left, cluster)
	}
	if s.Facts.Restored != nil && s.Facts.Restored.Rehearsal {
		result.Rehearsal = true
	}
	result.Changed++
	r.mu.Unlock()
	r.say(Event{Host: s.Name, State: EventDone, Text: "removed"})
}

// resetPlan returns the steps that remove what is on a host.
func resetPlan(s *HostState, o *Options) []Op {
	f := s.Facts
	var ops []Op
	if f.clusterID() != "" {
		ops = append(ops, Op{OpLeave, "stop its tasks and remove it from its cluster"})
	}
	isInstalled := f.Binary != "" || f.Unit != "" || f.Supervisor != ""
	if isInstalled || f.Data || f.Lock != "" {
		text := fmt.Sprintf("remove the service, %s and orch's files in %s", o.binary(), o.DataDir)
		ops = append(ops, Op{OpRemove, text})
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
	remains, listErr := h.listRemains(ctx, owned)
	if listErr != nil && h.DeleteData {
		return false, fmt.Errorf("%w; --delete-data needs a running Docker, and its command line client", listErr)
	}
	hasDataToDelete := h.DeleteData && slices.ContainsFunc(remains, isOwn)
	changed = !h.DryRun && (removesOrch(ops) || hasDataToDelete)
	if changed {
		// This comes first, because the data folder, which says what the node owns, is about to be removed.
		if err := h.saveOwnership(ctx, owned); err != nil { // a full disk must not prevent the reset
			h.warn(OpRemove, "a later --delete-data won't find what stays in Docker: %v", err)
		}
		if err := h.dismantle(ctx, ops, owned); err != nil {
			return false, err
		}
		remains, listErr = h.listRemains(ctx, owned)
	}
	h.reportRemains(remains)
	if listErr != nil {
		h.warn(OpRemove, "some data may stay: %v", listErr)
		return changed, nil
	}
	if err := h.unmarkRehearsal(ctx, remains); err != nil {
		return changed, err
	}
	if h.DryRun || slices.ContainsFunc(remains, isOwn) {
		return changed, nil
	}
	return changed, h.saveOwnership(ctx, ownership{}) // nothing is left for a later reset to delete
}

// removesOrch reports whether a plan does more than delete what an earlier reset has left in Docker.
func removesOrch(ops []Op) bool {
	return slices.ContainsFunc(ops, func(op Op) bool { return op.Kind != OpDelete })
}

// dismantle executes the steps of a reset. A lock that another run has left doesn't stop it.
func (h *hostRun) dismantle(ctx context.Context, ops []Op, owned ownership) error {
	h.current = OpLock
	if h.Facts.Lock == "" && removesOrch(ops) { // OpRemove releases the lock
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
			err = h.uninstall(ctx)
		}
		if err != nil {
			return fmt.Errorf("cannot %s: %w", op.Text, err)
		}
	}
	return nil
}

// uninstall removes the service, the binary, orch's files in the data folder and the lock.
func (h *hostRun) uninstall(ctx context.Context) error {
	if _, err := h.shell.Output(ctx, removeScript, nil, h.binary(), h.supervisor(), unitPath); err != nil {
		return err
	}
	if err := h.deleteOwnFiles(ctx); err != nil {
		return err
	}
	h.release(ctx)
	return nil
}

// keptVolumes is the folder in the data folder to which a reset moves the volumes of process tasks.
const keptVolumes = "orch-kept-volumes"

// deleteOwnFiles deletes orch's files in the data folder, and the folder unless it has others, which it warns about.
func (h *hostRun) deleteOwnFiles(ctx context.Context) error {
	out, err := h.shell.Output(ctx, dataScript, nil, h.DataDir, defaultDataDir, strconv.FormatBool(h.DeleteData))
	if err != nil || out == "" {
		return err
	}
	others := strings.Split(strings.TrimSuffix(out, "\n"), "\n")
	if i := slices.Index(others, keptVolumes); i >= 0 {
		others = slices.Delete(others, i, i+1)
		h.warn(OpRemove, "the data of tasks stays in %s/%s; `--reset --delete-data` deletes it",
			h.DataDir, keptVolumes)
	}
	if len(others) > 0 {
		const shown = 10
		h.warn(OpRemove, "%s stays, because it has files that may not be orch's: %s",
			h.DataDir, prose.First(shown, others))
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
