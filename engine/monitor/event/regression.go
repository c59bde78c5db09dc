package event

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
)

// regressionEvents returns an event for each new mark on a release.
func regressionEvents(before, after *api.Release) (events []*api.Event) {
	for _, mark := range after.Regressions {
		if state.RegressionOf(before, mark.Service) != nil {
			continue
		}
		advice := regressionAdvice(after)
		events = append(events, &api.Event{
			Scope: api.ScopeStack, Type: api.ReleaseRegressed, Stack: after.Stack, Service: mark.Service,
			Release: after.Number, Source: state.OwnSource(after), Fix: advice, Routine: mark.AnnouncedBy != "",
			Message: fmt.Sprintf("release %d: %s. To fix it: %s",
				after.Number, rollout.RegressionText(after, mark), advice),
		})
	}
	return events
}

// regressionAdvice has to stay true after a rollback by somebody else, as a second one would go back further.
func regressionAdvice(r *api.Release) string {
	advice := "read `orch logs " + r.Stack + "`"
	if r.Number == 1 || !state.IsNewVersion(r) || r.Phase == api.PhaseRollback {
		return advice
	}
	return advice + fmt.Sprintf("; if release %d is the cause and the stack has had no other version since, "+
		"run `orch rollback %s`", r.Number, r.Stack)
}
