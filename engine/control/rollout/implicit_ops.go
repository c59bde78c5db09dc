package rollout

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/state"
)

// The engine adds ops of its own to each strategy, which the strategy doesn't
// see: jobs before and after, and the remaining work once it has succeeded.

// jobs returns the op that runs the first of a list of jobs which hasn't run in
// this execution, or nil if all have.
func (s *step) jobs(journal []*api.Op, names []string) *api.Op {
	for _, name := range names {
		i := slices.IndexFunc(journal, func(op *api.Op) bool {
			return op.Engine && op.Kind == api.OpRun && op.Text == name
		})
		switch {
		case i < 0:
			return &api.Op{Kind: api.OpRun, Text: name, Engine: true}
		case !journal[i].Ok && s.rollbackRelease() == nil:
			return &api.Op{Kind: api.OpFail, Policy: s.onFailure(), Reason: journal[i].Reason, Engine: true}
		}
	}
	return nil
}

// rollbackRelease returns the rollout's release if that rolls its service back, or nil.
func (s *step) rollbackRelease() *api.Release {
	if rel := s.view.Release(s.svc.Stack, s.r.Release); state.PaceOf(rel, s.svc.Name) != "" {
		return rel
	}
	return nil
}

// first returns the next op of a service's first rollout, which has no strategy.
func (s *step) first(journal []*api.Op) *api.Op {
	last := journal[len(journal)-1]
	switch {
	case last.Kind == api.OpWaitHealthy && !last.Ok:
		return &api.Op{Kind: api.OpFail, Policy: s.onFailure(), Reason: last.Reason, Engine: true}
	case len(s.remaining()) > 0:
		order := api.OrderStartFirst
		if slices.ContainsFunc(s.view.TasksOf(s.svc.Id), state.Live) { // it was declared again before they had ended
			order = cmp.Or(s.r.Policy.GetOrder(), order)
		}
		return &api.Op{Kind: api.OpReplace, Slots: ids(s.remaining()), Order: order, Engine: true}
	}
	return &api.Op{Kind: api.OpSucceed, Engine: true}
}

// finish returns the next op after the strategy has succeeded: slots that were added meanwhile get
// the new version, surges that weren't adopted are dropped, and tasks that no op has waited for
// must become healthy. Then it returns succeed.
func (s *step) finish(journal []*api.Op, succeed *api.Op) *api.Op {
	last := journal[len(journal)-1]
	if last.Engine && last.Kind == api.OpWaitHealthy && !last.Ok {
		return &api.Op{Kind: api.OpFail, Policy: s.onFailure(), Reason: last.Reason, Engine: true}
	}
	if rest := s.remaining(); len(rest) > 0 {
		rest, turn := s.turns().first(rest)
		if turn != turnOfOthers {
			if op := s.awaitUpdated(journal); op != nil {
				return op
			}
		}
		order := cmp.Or(s.r.Policy.GetOrder(), api.OrderStartFirst)
		return &api.Op{Kind: api.OpReplace, Slots: ids(rest), Order: order, Engine: true}
	}
	if len(s.surge) > 0 {
		return &api.Op{Kind: api.OpDrop, Group: s.surge[0].Group, Engine: true}
	}
	if op := s.awaitUpdated(journal); op != nil {
		return op
	}
	if op := s.confirm(journal); op != nil && s.r.Hurried {
		return op
	}
	if op := s.jobs(journal, s.r.Policy.GetAfter()); op != nil {
		return op
	}
	return succeed
}

// awaitUpdated returns a wait for the slots of the target version that no op has waited for, or nil.
func (s *step) awaitUpdated(journal []*api.Op) *api.Op {
	updated := slices.DeleteFunc(slices.Clone(s.slots), func(slot *api.Slot) bool { return slot.Version != s.target() })
	unseen := unwaited(ids(updated), journal)
	if len(unseen) == 0 {
		return nil
	}
	monitor := cmp.Or(s.r.Policy.GetMonitor(), durationpb.New(0))
	return &api.Op{Kind: api.OpWaitHealthy, Slots: unseen, Duration: monitor, Engine: true}
}

// unwaited returns the slots that no wait of the journal covers, or that were replaced after it.
func unwaited(slots []string, journal []*api.Op) []string {
	waited := map[string]bool{}
	for _, op := range journal {
		for _, s := range op.Slots {
			switch op.Kind {
			case api.OpWaitHealthy:
				waited[s] = true
			case api.OpReplace:
				delete(waited, s)
			default: // starts and awaits no task of a slot
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(slots), func(s string) bool { return waited[s] })
}

func ids(slots []*api.Slot) []string {
	all := make([]string, len(slots))
	for i, s := range slots {
		all[i] = s.Id
	}
	return all
}
