package rollout

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// The engine adds ops of its own to each strategy, which the strategy doesn't
// see: jobs before and after, and the remaining work once it has succeeded.
//
// These ops have Op.Engine set. Nothing is remembered between two ops, so each function here is called again after
// every op, and finds out from the journal and the slots what is left to do.

// nextJob returns the op that runs the first of a list of jobs that has no op in the journal, or nil if all have one.
// If one has failed, it returns the op that fails the rollout.
func (s *step) nextJob(journal []*api.Op, names []string) *api.Op {
	for _, name := range names {
		i := indexOfJob(journal, name)
		switch {
		case i < 0:
			return &api.Op{Kind: api.OpRun, Text: name, Engine: true}
		case !journal[i].Ok && s.rollbackRelease() == nil: // an operator's rollback tolerates failed jobs
			return s.failOp(journal[i].Reason)
		}
	}
	return nil
}

// indexOfJob returns the index of the first op in which the engine has run a job, or -1.
func indexOfJob(journal []*api.Op, name string) int {
	return slices.IndexFunc(journal, func(op *api.Op) bool {
		return op.Engine && op.Kind == api.OpRun && op.Text == name
	})
}

// opsSinceBeforeJobs returns the ops that follow the `before` jobs. A job that is also in `after` has to run again.
func (s *step) opsSinceBeforeJobs(journal []*api.Op) []*api.Op {
	start := 0
	for _, name := range s.rollout.Policy.GetBefore() {
		start = max(start, indexOfJob(journal, name)+1)
	}
	return journal[start:]
}

// rollbackRelease returns the rollout's release if that rolls its service back, or nil.
func (s *step) rollbackRelease() *api.Release {
	if rel := s.view.Release(s.svc.Stack, s.rollout.Release); state.PaceOf(rel, s.svc.Name) != "" {
		return rel
	}
	return nil
}

// nextOfFirstRollout returns the next op of a service's first rollout, which has no strategy.
func (s *step) nextOfFirstRollout(journal []*api.Op) *api.Op {
	last := journal[len(journal)-1]
	switch {
	case last.Kind == api.OpWaitHealthy && !last.Ok:
		return s.failOp(last.Reason)
	case len(s.outdatedSlots()) > 0:
		order := api.OrderStartFirst
		// A service that was removed and declared again may still have old tasks, so its order matters.
		if slices.ContainsFunc(s.view.TasksOf(s.svc.Id), state.Live) {
			order = cmp.Or(s.rollout.Policy.GetOrder(), order)
		}
		return &api.Op{Kind: api.OpReplace, Slots: ids(s.outdatedSlots()), Order: order, Engine: true}
	}
	// The caller passes this on to finish, which first waits until the new tasks are healthy.
	return &api.Op{Kind: api.OpSucceed, Engine: true}
}

// finish returns the next op after the strategy has succeeded: slots that were added meanwhile get
// the new version, surges that weren't adopted are dropped, and tasks that no op has waited for
// must become healthy. Then it returns succeed.
func (s *step) finish(journal []*api.Op, succeed *api.Op) *api.Op {
	last := journal[len(journal)-1]
	// If one of the strategy's own waits has failed, the strategy has seen that, and has chosen to succeed anyway.
	if last.Engine && last.Kind == api.OpWaitHealthy && !last.Ok {
		return s.failOp(last.Reason)
	}
	if rest := filter(s.outdatedSlots(), s.takesPart); len(rest) > 0 {
		batch, turn := s.turns().first(rest) // all at once, except that the holders of roles go last
		cameLater := func(slot *api.Slot) bool { return !slices.Contains(journal[0].Slots, slot.Id) }
		isCatchUp := s.isGlobal() && slices.ContainsFunc(batch, cameLater)
		if isCatchUp { // nodes that have returned must not all replace their tasks at once
			size, _ := spec.BatchSize(s.rollout.Policy.GetParallelism(), len(s.regularSlots())) // it was validated
			batch = batch[:min(max(size, 1), len(batch))]
		}
		// Each such batch waits for the one before it. And the holder of a role is only replaced once the candidates
		// for that role are healthy.
		if isCatchUp || turn != turnOfOthers {
			if op := s.awaitUpdated(journal); op != nil {
				return op
			}
		}
		order := cmp.Or(s.rollout.Policy.GetOrder(), api.OrderStartFirst)
		return &api.Op{Kind: api.OpReplace, Slots: ids(batch), Order: order, Engine: true}
	}
	if len(s.surgeSlots()) > 0 { // each call drops one surge
		return &api.Op{Kind: api.OpDrop, Group: s.surgeSlots()[0].Group, Engine: true}
	}
	if op := s.awaitUpdated(journal); op != nil {
		return op
	}
	if op := s.awaitProof(); op != nil {
		return op
	}
	// A full promotion has skipped the monitoring of its batches, so it ends with one short wait for all tasks.
	if SkipsWaits(s.rollout) {
		if op := s.confirm(journal); op != nil {
			return op
		}
	}
	if op := s.nextJob(s.opsSinceBeforeJobs(journal), s.rollout.Policy.GetAfter()); op != nil {
		return op
	}
	return succeed
}

// awaitUpdated returns a wait for the slots of the target version that no op has waited for, or nil.
func (s *step) awaitUpdated(journal []*api.Op) *api.Op {
	updated := filter(s.regularSlots(), func(slot *api.Slot) bool { return slot.Version == s.target() })
	unseen := notAwaited(ids(updated), journal)
	if len(unseen) == 0 {
		return nil
	}
	monitor := cmp.Or(s.rollout.Policy.GetMonitor(), durationpb.New(0))
	return &api.Op{Kind: api.OpWaitHealthy, Slots: unseen, Duration: monitor, Engine: true}
}

// notAwaited returns the slots that no wait of the journal covers, or that were replaced after it.
func notAwaited(slots []string, journal []*api.Op) []string {
	waited := map[string]bool{}
	for _, op := range journal {
		for _, s := range op.Slots {
			switch op.Kind {
			case api.OpWaitHealthy:
				waited[s] = true // even if the wait has failed, which was dealt with when it ended
			case api.OpReplace:
				delete(waited, s)
			default: // starts and awaits no task of a slot
			}
		}
	}
	return filter(slots, func(slot string) bool { return !waited[slot] })
}
