package web

import (
	"strings"

	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/verdict"
)

// stackVerdict returns the health and the change of a stack.
func stackVerdict(cs *clusterState, st *api.StackStatus) *tree.Element {
	v := verdict.OfStack(st)
	change := cs.changeNotice(st.Stack, v)
	if hasFailedOrPaused(v) {
		change = withAftermath(change, st)
	}
	return verdictElement(cs.healthNotice(st.Stack, v, st.Services...), change)
}

func hasFailedOrPaused(v verdict.Verdict) bool {
	return v.HasFailed() || v.Change.Cause.GetCode() == api.CausePaused
}

// withAftermath makes the notice of a change say what serves after a stack's release has failed, why it failed, and
// where its log is. No other part of a page repeats the reason.
func withAftermath(change notice, st *api.StackStatus) notice {
	a := verdict.AftermathOf(st)
	if a == nil { // the release goes on, or something else has failed, such as a reload
		return change
	}
	change.Text = []string{asSentence(a.Summary()), a.Reason}
	change.Buttons = failedLogButton(st)
	return change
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
	if isRolledBack(st) {
		return st.StableRelease
	}
	return st.Release
}

// isRolledBack reports whether the newest release of a stack was undone, so that it runs its stable one.
func isRolledBack(st *api.StackStatus) bool {
	return st.StableRelease != 0 && verdict.OfStack(st).Change.State == api.ChangeFailedRestored
}
