package web

import (
	"cmp"
	"fmt"
	"strings"

	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/verdict"
)

// stackFailure says what serves after a failed release, why that failed, and where its log is. It returns the zero
// value if nothing has failed. No other part of a page repeats the reason.
func stackFailure(st *api.StackStatus) notice {
	text, why := render.StackState(st)
	n := notice{Tone: toneOf(text), Text: []string{why}}
	switch a := verdict.AftermathOf(st); {
	case a != nil && (st.Failed || st.Outcome == api.OutcomeRolledBack):
		n.Tone, n.Title.Text = toneOf(st.Outcome), capitalized(a.Summary())
		n.Text, n.Buttons = []string{cmp.Or(a.Reason, why)}, failedLogButton(st)
	case text == "rolling back":
		n.Title.Text = fmt.Sprintf("Release %d is being rolled back", st.Release)
	case text == "failed":
		n.Title.Text = "The stack needs an operator"
	default:
		return notice{}
	}
	return n
}

// failedLogButton returns the link to the log that explains a failed release, if there is one. st may be nil.
func failedLogButton(st *api.StackStatus) []offered {
	kind, id := "service", st.GetFailedLog()
	if id == "" {
		return nil
	}
	if strings.Contains(id, "#") {
		kind = "task"
	}
	return linkButton("Show the log", pathOf(kind, id))
}

// servingRelease returns the release that a stack runs, or is on its way to.
func servingRelease(st *api.StackStatus) uint64 {
	if render.IsRestored(st) {
		return st.StableRelease
	}
	return st.Release
}

// hasRecovered reports whether a service is ready again after a rollback.
func hasRecovered(svc *api.ServiceStatus) bool {
	return svc.State == api.OutcomeRolledBack && verdict.OfService(nil, svc).IsHealthy()
}
