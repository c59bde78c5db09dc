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

// heldUpReleaseEvent reports that a rollout has halted by itself, for example because its rollback has failed. The
// release waits for it without any change to its own row, so releaseEvent can't tell.
func heldUpReleaseEvent(before, after *api.Rollout) []*api.Event {
	if state.Halted(before) || !state.Halted(after) {
		return nil
	}
	if after.Outcome == api.OutcomePaused && !hasJustFailed(before, after) {
		return nil // an operator has paused it
	}
	// Plain marks the rollouts of `orch rollback`, and, together with Kept, any rollout that has given up its rollback.
	if isOperatorRollback := after.Plain && !after.Kept; isOperatorRollback {
		return nil // such a release doesn't wait for it, but ends with an event of its own
	}
	stack, service := spec.SplitServiceID(after.ServiceId)
	return []*api.Event{{
		Scope: api.ScopeStack, Type: "release.needs_operator", Stack: stack, Service: service, Release: after.Release,
		Message: fmt.Sprintf("release %d: %s", after.Release, phrase.Reason(after)),
	}}
}

// hasJustFailed reports whether a change has added a failure to the journal of a rollout. before may be nil.
func hasJustFailed(before, after *api.Rollout) bool {
	n := len(after.Journal)
	return n > len(before.GetJournal()) && after.Journal[n-1].Kind == api.OpFail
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
