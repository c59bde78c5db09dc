package problem

import (
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/internal/prose"
)

// sharedNodeNote returns the note on a history that could leave the node of its volume.
func sharedNodeNote(v *api.VolumeStatus) Finding {
	problem := fmt.Sprintf("it is the history of %s, but both are on node %s, so losing that node would lose "+
		"the changes since their last backup", v.HistoryOf, v.Node)
	advice := fmt.Sprintf("run `orch volume move %s %s`", v.Id, v.SaferNode)
	f := subject(KindVolume, v.Id).finding(CodeHistorySharesNode, problem, advice)
	f.Severity = Note
	return f
}

// describeReplays continues the advice to recover some volumes with what their histories keep, or returns "".
func describeReplays(recoverable []string, volumes []*api.VolumeStatus) string {
	var kept []string
	for _, id := range recoverable {
		for _, v := range volumes {
			if v.HistoryOf == id && v.Condition == api.VolumeOK {
				kept = append(kept, fmt.Sprintf("the changes to %s that its history on %s has received", id, v.Node))
			}
		}
	}
	if len(kept) == 0 {
		return ""
	}
	return ", which also brings back " + prose.List(kept)
}

// qualifyArchiveAdvice returns a task's advice, with a caution if it is from PostgreSQL's archive and would bring
// replaced data back. Deployed scripts can't be corrected, and in 0.2.0 they take every undelete for an accident.
func qualifyArchiveAdvice(advice string) string {
	if !strings.Contains(advice, " pitr restore end-") {
		return advice
	}
	return "after `orch volume undelete`, those are the commits that it has discarded, so only dismiss this; " +
		"otherwise, " + advice
}
