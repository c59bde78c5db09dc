package advice

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/volume"
)

// UndeleteWarning says what an operator may not expect of an undelete, and what to do about it, or returns "". The
// trial has the state before the change, so a dry run gets the same warning as the real request.
func (t Trial) UndeleteWarning(change *api.ChangeVolumes) string {
	changed := change.GetPut()
	if len(changed) == 0 {
		return ""
	}
	after := t
	if err := after.apply(volume.Command(proto.CloneOf(change))); err != nil {
		return "" // the store refuses the undelete in the same way
	}
	warnings := slices.Concat(
		volume.NodeWarnings(t.view, after.view, changed),
		after.misfitWarnings(changed),
		volume.HistoryWarnings(t.view, changed),
		after.orphanWarnings(changed),
	)
	return strings.Join(warnings, "; ")
}

// misfitWarnings says which services can't run where an undelete has put their data.
func (t Trial) misfitWarnings(changed []*api.Volume) (warnings []string) {
	for _, m := range volume.Misfits(t.view, changed) {
		warning := fmt.Sprintf("service %q can't run on node %q, because %v: it will wait until you change that",
			m.Service, m.Row.NodeName, m.Why)
		if move, err := t.Try(Move(t.view, m.Row, nil), ""); err == nil {
			warning += ", or move the data with `" + move.Command + "`"
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

// orphanWarnings names the recovered volumes that stay as they are, although an undelete has reversed another recovery.
func (t Trial) orphanWarnings(changed []*api.Volume) (warnings []string) {
	for _, orphan := range volume.RemainingOrphans(t.view, changed) {
		warning := fmt.Sprintf("volume %q was recovered separately and keeps its data, which may not match", orphan.Id)
		request := Undelete(volume.RequestFor(orphan, t.view.Copies(orphan.Id)))
		if step, err := t.Try(request, "reverses that too"); err == nil {
			warning += ": " + Text(step)
		} else {
			warning += ": to reverse that too, " + Text(t.obstacle(err))
		}
		warnings = append(warnings, warning)
	}
	return warnings
}
