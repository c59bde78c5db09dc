package event

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

func releaseEvent(before, after *api.Release) []*api.Event {
	e := &api.Event{
		Scope: api.ScopeStack, Stack: after.Stack, Release: after.Number, Source: state.OwnSource(after),
		Message: fmt.Sprintf("release %d", after.Number),
	}
	if before == nil {
		e.Type, e.Message = "release.created", fmt.Sprintf("release %d (%s)", after.Number, phrase.Cause(after))
		if after.Phase == api.PhaseQueued {
			e.Type = "release.queued"
		}
		return []*api.Event{e}
	}
	switch {
	case before.Outcome != after.Outcome && after.Outcome != "":
		e.Type = "release." + after.Outcome
	case before.Outcome != "" && after.Outcome == "":
		e.Type = "release.resumed"
	case before.Phase != after.Phase && after.Phase == api.PhaseRollback:
		e.Type = "release.rollback"
	case before.Phase != after.Phase: // it has left the queue
		e.Type = "release.started"
	default:
		return nil
	}
	if reason := phrase.Reason(after); reason != "" {
		e.Message += ": " + reason
	}
	return []*api.Event{e}
}

func rolloutEvent(before, after *api.Rollout) []*api.Event {
	stack, service := spec.SplitServiceID(after.ServiceId)
	e := &api.Event{Scope: api.ScopeRollout, Stack: stack, Service: service, Message: phrase.Reason(after)}
	switch {
	case before == nil:
		e.Type, e.Message = "rollout.started", after.FromVersion+" -> "+after.ToVersion
	case before.Outcome != after.Outcome && after.Outcome != "":
		e.Type = "rollout." + after.Outcome
	case before.Phase != after.Phase && after.Phase == api.PhaseRollback:
		e.Type = "rollout.rollback"
	case before.Outcome != "" && after.Outcome == "":
		e.Type = "rollout.resumed"
	case len(before.Journal) < len(after.Journal):
		op := after.Journal[len(after.Journal)-1]
		if op.Kind == api.OpEvent {
			e.Type, e.Message = "rollout.event", op.Text
		} else {
			e.Type, e.Message = "rollout."+op.Kind, rollout.Details(op)
		}
	case hasGotSignal(before, after):
		op := after.Journal[len(after.Journal)-1]
		e.Type, e.Message = "rollout.signal", op.Text+" by "+op.By
	default:
		return nil
	}
	return []*api.Event{e}
}

// hasGotSignal reports whether an operator has just answered the op at which a rollout waits.
func hasGotSignal(before, after *api.Rollout) bool {
	n := len(after.Journal)
	if n == 0 || len(before.Journal) != n {
		return false
	}
	return before.Journal[n-1].By == "" && after.Journal[n-1].By != ""
}
