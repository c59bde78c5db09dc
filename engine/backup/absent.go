package backup

import (
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/presence"
	"orch/engine/volume"
)

// A request for several volumes, or for several copies of one, may go on without those whose node is absent. Such a set
// needs no mark. A backup only lists the backups that it has really followed, so a restore sees what is missing, and
// files that were skipped are due as soon as their node returns.

// isAbsent reports whether a track's data is on a node that is down or was removed.
func (t *track) isAbsent(v state.View) bool {
	return t.row != nil && presence.Check(v, t.row.NodeId, presence.Need{}) != nil
}

// tracksToBackUp returns those of a request's tracks that get a run, and why the others don't. A temporary obstacle,
// such as a move, doesn't count, as a queued run waits for its end.
func tracksToBackUp(
	v state.View, r *api.RunBackupRequest, tracks []*track,
) (present []*track, skipped []string, err error) {
	hasPresent := first(tracks, func(t *track) bool { return !t.isAbsent(v) }) != nil
	maySkip := r.SkipAbsent && hasPresent
	for _, t := range tracks {
		o := t.obstacle(v)
		if !o.isLasting() {
			present = append(present, t)
			continue
		}
		refusal := o.refusal("cannot back up " + t.title())
		if !maySkip || !t.isAbsent(v) {
			return nil, nil, refusal
		}
		skipped = append(skipped, refusal.Error())
	}
	return present, skipped, nil
}

// explainAbsence adds to the refusal of a stack's restore, which may be nil, why it doesn't go on without an absent
// volume. Whether the others may go back alone is for the operator to decide.
func (all parts) explainAbsence(v state.View, refusal error) error {
	restored := filter(all, func(p *part) bool { return !p.keepsData() })
	present := filter(restored, func(p *part) bool { return !p.isAbsent(v) })
	isPartlyAbsent := len(present) > 0 && len(present) < len(restored)
	if refusal == nil || !isPartlyAbsent {
		return refusal
	}
	explained := refuse(state.InUse, "a stack is only restored as a whole, so that its volumes match (to restore one "+
		"that is in reach, such as %s, name it instead of the stack): %v", present[0].id, refusal)
	return volume.Reword(refusal, explained)
}
