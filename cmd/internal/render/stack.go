package render

import (
	"fmt"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/verdict"
	"orch/internal/shellwords"
)

// AftermathLines returns the lines that follow the reason of a failed release: which log to read, and what serves.
func AftermathLines(a *verdict.Aftermath) (lines []string) {
	if a.Log != "" {
		lines = append(lines, "To read its log: orch logs "+shellwords.Quote(a.Log))
	}
	if a.Serving != "" {
		lines = append(lines, sentence(a.Serving))
	}
	return lines
}

// sentence returns a clause that starts with one of orch's own words as a sentence.
func sentence(clause string) string { return strings.ToUpper(clause[:1]) + term.Line(clause[1:]) + "." }

// ReleaseState returns the outcome of a release or, before it has one, its phase.
func ReleaseState(r *api.Release) string {
	switch {
	case r.Outcome != "":
		return r.Outcome
	case r.Phase == api.PhaseRollback:
		return "rolling back"
	case r.Phase == api.PhaseQueued:
		return "queued"
	}
	return "in progress"
}

// UnusedSnapshots says that a rollback without data could take some back, or returns "" if it couldn't.
func UnusedSnapshots(rollback *api.ApplyResponse) string {
	ids := cli.Texts(rollback.GetSnapshots(), (*api.Volume).GetId)
	if len(ids) == 0 {
		return ""
	}
	return fmt.Sprintf("The data stays as it is. There is a snapshot of %s: `orch stack rollback %s %d --data` "+
		"also restores that snapshot, now or later.",
		strings.Join(slices.Compact(ids), ", "), rollback.Stack, rollback.Repeats)
}
