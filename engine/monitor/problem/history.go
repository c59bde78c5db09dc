package problem

import (
	"fmt"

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
