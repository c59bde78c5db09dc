package rollout

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/volumesnapshot"
)

// next returns the op that comes after the journal. A forward rollout has these parts: the first op, a volume snapshot,
// the jobs that run before it, the ops of the strategy, and those that finish it.
func (s *step) next(journal []*api.Op) (*api.Op, error) {
	switch {
	case state.IsGoingBack(s.rollout):
		return s.rollback(journal), nil
	case len(journal) == 0:
		return &api.Op{Kind: api.OpBegin, Engine: true}, nil
	}
	if len(journal) == 1 { // a snapshot directly follows "begin", so that no job or task has changed the data
		// The snapshot's last pass may only wait for the old task to stop if the strategy does nothing else first.
		if op := volumesnapshot.Op(s.view, s.rollout, spec.HasDefaultStrategy(s.rollout.Policy)); op != nil {
			return op, nil
		}
	}
	if op := s.nextJob(journal, s.rollout.Policy.GetBefore()); op != nil {
		return op, nil
	}
	// After the strategy has adopted twins, their regular slots have to become healthy before it goes on.
	if op := s.awaitTakeover(journal); op != nil {
		return op, nil
	}
	op, err := s.nextOfStrategy(journal)
	if err != nil {
		return nil, err
	}
	if op.Kind == api.OpSucceed {
		return s.finish(journal, op), nil
	}
	return op, nil
}

// nextOfStrategy returns the strategy's next op. The engine stands in for the strategy if there is nothing to replace.
func (s *step) nextOfStrategy(journal []*api.Op) (*api.Op, error) {
	// The service is new, so there is no version to update from.
	if s.rollout.From == nil {
		return s.nextOfFirstRollout(journal), nil
	}
	known := strategyOps(journal)
	// The strategy has yet to return its first op, and the service has no slots, as with 0 replicas.
	if len(known) == 1 && len(s.regularSlots()) == 0 {
		// This takes the place of the strategy's own last op, so it isn't marked as the engine's.
		return &api.Op{Kind: api.OpSucceed}, nil
	}
	return s.world.Strategy.Next(Question{
		Rollout: s.rollout, Journal: known,
		Bundle: s.view.Bundle(s.rollout.BundleHash), ParamsJson: s.rollout.ParamsJson,
	})
}

// strategyOps returns the ops that the strategy knows: its own, and the first.
func strategyOps(journal []*api.Op) []*api.Op {
	own := append(make([]*api.Op, 0, len(journal)), journal[0])
	for _, op := range journal[1:] {
		if !op.Engine {
			own = append(own, op)
		}
	}
	return own
}
