package reconcile

import (
	"strings"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/volumesnapshot"
)

// whyNotItsTurn caches AwaitsTurn.
func (s *service) whyNotItsTurn() *api.Phrase {
	return s.turn.get(func() *api.Phrase { return AwaitsTurn(s.view, s.svc) })
}

// AwaitsTurn returns why a service may not start for the first time yet, or nil if it may.
func AwaitsTurn(v state.View, svc *api.Service) *api.Phrase {
	// A job may be a migration, so it waits for the snapshots of its release. If a snapshot has failed, which the
	// second result says, the job goes on waiting, and package release fails its step.
	if wait, _ := volumesnapshot.HoldsJob(v, svc); wait != nil {
		return wait
	}
	r := v.Release(svc.Stack, svc.Release)
	step := state.Step(r, svc.Name)
	// Only a new service and a job's run wait here. An update waits in its rollout, so that old tasks can still
	// restart.
	isFirstStart := step.GetAction() == api.ActionCreate || step.GetAction() == api.ActionRun
	if !isFirstStart {
		return nil
	}
	switch {
	case step.Skipped:
		return phrase.TurnSkipped(r.Number, phrase.ReasonOf(step))
	case step.State != "": // its turn has come
		return nil
	case r.Outcome != "": // the release ended before its turn
		return phrase.TurnMissed(r.Number, r.Outcome)
	case len(step.After) > 0:
		return phrase.AwaitsTurnAfter(r.Number, strings.Join(step.After, ", "))
	}
	return phrase.AwaitsTurn(r.Number)
}
