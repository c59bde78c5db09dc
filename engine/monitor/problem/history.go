package problem

import (
	"fmt"
	"strings"

	"orch/engine/api"
)

// sharedNodeNote returns the note on a history that could leave the node of its volume.
func sharedNodeNote(v *api.VolumeStatus) Finding {
	problem := fmt.Sprintf("it is the history of %s, but both are on node %s, so losing that node would lose "+
		"the changes since their last backup", v.HistoryOf, v.Node)
	f := subject(KindVolume, v.Id).finding(CodeHistorySharesNode, problem, "").withSteps(v.Steps...)
	f.Severity = Note
	return f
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
