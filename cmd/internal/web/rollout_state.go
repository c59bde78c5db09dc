package web

import (
	"fmt"

	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/verdict"
)

// rolloutState is the state of a rollout in plain words.
type rolloutState struct {
	badge    badge
	headline string
	details  []string // the reason first
}

func rolloutStateOf(status *api.RolloutStatus) rolloutState {
	r := status.Rollout
	names := versionNamesOf(r)
	b := badgeOf(render.RolloutState(r))
	if r.Kept && (r.Outcome == "" || r.Outcome == api.OutcomeSucceeded) {
		return rolloutState{badge{"not rolled back", warn}, "The rollback failed, so the service keeps " + names.new,
			[]string{asSentence(r.Reason), asSentence(status.WaitsFor)}}
	}
	switch r.Outcome {
	case "":
		return openRolloutState(status)
	case api.OutcomeSucceeded:
		if render.IsOperatorRollback(r) {
			return rolloutState{b, "Rolled back to " + names.new, []string{asSentence(r.Reason)}}
		}
		return rolloutState{b, "Rolled out " + names.new, []string{asSentence(r.Reason)}}
	case api.OutcomeRolledBack:
		if render.IsOperatorRollback(r) {
			return rolloutState{badge{"undone", warn}, "The rollback was undone, so the service runs " + names.old,
				[]string{asSentence(r.Reason)}}
		}
		return rolloutState{b, "Rolled back to " + names.old, []string{asSentence(r.Reason)}}
	case api.OutcomePaused:
		return rolloutState{b, "Paused until an operator decides", []string{asSentence(r.Reason)}}
	case api.OutcomeNeedsOperator:
		return rolloutState{b, "Needs an operator", []string{asSentence(r.Reason)}}
	default:
		return rolloutState{b, capitalized(b.Text), []string{asSentence(r.Reason)}}
	}
}

func openRolloutState(status *api.RolloutStatus) rolloutState {
	r, op := status.Rollout, lastOp(status.Rollout)
	names := versionNamesOf(r)
	waits := ""
	if status.WaitsFor != "" {
		waits = asSentence(status.WaitsFor)
	}
	if op.GetKind() == api.OpPause && op.EndedAt == nil && op.Deadline != nil {
		// A countdown would replace the buttons beside it every second.
		waits = "It continues at " + render.ClockTime(op.Deadline) + "."
	}
	change := verdict.OfService(nil, status.Status).Change
	switch {
	case r.Phase == api.PhaseRollback && render.IsOperatorRollback(r):
		return rolloutState{badge{"undoing", warn}, "Undoing the rollback, and returning to " + names.old,
			[]string{asSentence(r.Reason), waits}}
	case r.Phase == api.PhaseRollback:
		return rolloutState{badgeOf(api.ServiceRollingBack), "Rolling back to " + names.old,
			[]string{asSentence(r.Reason), waits}}
	case render.IsOperatorRollback(r):
		return rolloutState{badgeOf(api.ServiceRollingBack), "Rolling back to " + names.new, []string{waits}}
	case change.State == api.ChangeBlocked:
		return rolloutState{changeBadge(change), "Blocked while rolling out " + names.new, []string{waits}}
	case !rolloutAwaitsSignal(r):
		return rolloutState{badge{render.RolloutState(r), busy}, "Rolling out " + names.new, []string{waits}}
	}
	headline := "Waiting for an operator to promote it"
	if op.Text != api.SignalPromote {
		headline = fmt.Sprintf("Waiting for an operator to send %q", op.Text)
	}
	waits = "It has waited since " + render.ClockTime(op.BegunAt)
	if status.Until != nil {
		waits += ", and times out at " + render.ClockTime(status.Until)
	}
	return rolloutState{badge{"waiting", warn}, headline, []string{waits + "."}}
}

// lastOp returns the newest op of a rollout, or nil.
func lastOp(r *api.Rollout) *api.Op {
	if len(r.Journal) == 0 {
		return nil
	}
	return r.Journal[len(r.Journal)-1]
}

// isRolloutOpen reports whether a rollout is in progress, or can be continued.
func isRolloutOpen(r *api.Rollout) bool { return r != nil && (r.Outcome == "" || state.Halted(r)) }

// rolloutAwaitsSignal reports whether a rollout's strategy waits for an operator.
func rolloutAwaitsSignal(r *api.Rollout) bool {
	if r == nil || r.Outcome != "" {
		return false
	}
	op := lastOp(r)
	return op.GetKind() == api.OpWaitSignal && op.EndedAt == nil
}
