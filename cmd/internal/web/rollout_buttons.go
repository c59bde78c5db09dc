package web

import (
	"fmt"

	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/control/status"
)

// rolloutButtons returns a button for each signal that the operator can send to a rollout. At most one is primary.
func rolloutButtons(cs *clusterState, r *api.RolloutStatus) []offered {
	if r.GetRollout() == nil {
		return nil
	}
	var all []button
	for _, signal := range r.Signals {
		// Resuming a rollout that a failure has halted restarts it, as retrying does.
		if signal.Name != api.SignalResume || status.ShouldResume(r.Rollout) {
			all = append(all, signalButton(r, signal))
		}
	}
	return cs.offer(all...)
}

func signalButton(r *api.RolloutStatus, signal *api.Signal) button {
	b := button{
		Label: capitalized(signal.Name), Title: capitalized(signal.Text), Action: "signal",
		Fields: map[string]string{"service": r.Service, "signal": signal.Name, "rollout": r.Rollout.Id},
	}
	names := versionNamesOf(r.Rollout)
	subject := "the " + termsOf(r.Rollout).Noun + " of " + r.Service
	switch signal.Name {
	case api.SignalPause:
		return b // a pause is harmless, so it needs no confirmation
	case api.SignalResume:
		b.Style = primary
	case api.SignalRetry:
		if !status.ShouldResume(r.Rollout) {
			b.Style = primary
		}
		b.Dialog = &question{Title: "Retry " + subject + "?", Confirm: "Retry", Text: []string{
			fmt.Sprintf("The change to %s starts again at its first step.", names.new),
		}}
	case api.SignalAbort:
		b.Style = danger
		b.Dialog = &question{Title: "Abort " + subject + "?", Confirm: "Abort and roll back"}
		b.Dialog.Text = []string{
			fmt.Sprintf("The new tasks stop, and the service goes back to %s.", names.old),
			fmt.Sprintf("Release %d fails, which can roll back its other services too.", r.Rollout.Release),
		}
		b.Title = "Return to " + names.old
		if render.IsOperatorRollback(r.Rollout) {
			b.Dialog.Confirm, b.Dialog.Text = "Abort the rollback", []string{"The service then runs " + names.old + "."}
		}
	default: // a signal that the strategy waits for
		b.Style, b.Title = primary, "Continue with the next step"
		b.Fields["step"] = rolloutPosition(r.Rollout)
		if signal.Name != api.SignalPromote {
			b.Label = fmt.Sprintf("Send %q", signal.Name)
		}
	}
	return b
}
