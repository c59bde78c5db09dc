package simtest

import (
	"slices"

	"orch/engine/api"
	"orch/engine/simulate"
)

// Started implements simulate.Witness.
func (o *Oracle) Started(t *api.Task, uses []simulate.Use) {
	for _, u := range uses {
		if o.isHostConfiguration(t, u) {
			continue
		}
		o.checkOtherWriters(t, u)
		o.checkData(t, u)
		o.noteStart(t, u) // last, because it overwrites what the checks expect
	}
}

// isHostConfiguration reports whether a task reads a folder that belongs to its host, such as /etc/ssl. It only counts
// as data if another service writes to it, and already did when the task was placed. Placement can't account for a
// writer that a later release adds.
func (o *Oracle) isHostConfiguration(t *api.Task, u simulate.Use) bool {
	if u.Kind != api.VolumeFolder || !u.ReadOnly {
		return false
	}
	isData := slices.Contains(o.volumesAtPlacement[t.Id], u.ID) && o.hasOtherWriter(t, u.ID)
	return !isData
}

// checkData checks that a task starts with the data that it should have.
func (o *Oracle) checkData(t *api.Task, u simulate.Use) {
	c := u.Copy
	isManaged := u.Kind == api.VolumeManaged // a folder has no generations, so its path is used again
	isForgotten := o.removedHosts[c.Host]    // the cluster no longer knows what was in this host's trash

	hasDiscardedData := o.history(c).isGivenUp && len(c.Writes) > 0
	if isManaged && hasDiscardedData && !isForgotten {
		o.failf("%s starts on %s, which an operator has given up", t.Id, where(c))
	}
	if own := o.datasetOfSlot(regularSlot(t.SlotId), u.ID); own != nil && own.copy != c && own.isRequired() {
		o.failf("%s starts on %s with %d writes, but its data is %s with %d",
			t.Id, where(c), len(c.Writes), where(own.copy), len(own.writes))
	}
	if o.datasetInCopy(u) == nil {
		o.checkNewDataset(t, u)
	}
}

// checkNewDataset checks a start on a copy that has none of the volume's current data. That is wrong if the same host
// has such data, or if a move has left the copy behind. CheckAtRest judges the data on other hosts.
func (o *Oracle) checkNewDataset(t *api.Task, u simulate.Use) {
	c := u.Copy
	sets := o.datasetsOf(u.ID)
	for _, d := range sets {
		if d.isRequired() && d.copy.Host == c.Host {
			o.failf("%s starts on %s with %d writes, but there is data: %s",
				t.Id, where(c), len(c.Writes), where(d.copy))
		}
	}
	// A removed host may bring back the source of a move. That may only be used if no newer data is left.
	isAllThatIsLeft := o.removedHosts[c.Host] && !slices.ContainsFunc(sets, (*dataset).isRequired)
	if u.Kind == api.VolumeManaged && o.history(c).isMoveSource && !isAllThatIsLeft {
		o.failf("%s starts on %s, which is outdated", t.Id, where(c))
	}
}

// noteStart notes that a mounted copy is the data of the task's slot from now on.
func (o *Oracle) noteStart(t *api.Task, u simulate.Use) {
	d := o.datasetInCopy(u)
	if d == nil {
		// The copy begins a new dataset. Any writes in it belong to no other, as when an operator has put data there.
		d = &dataset{volume: u.ID, copy: u.Copy, writes: u.Copy.Writes, mayBeLost: IsTemporary(u.ID)}
		o.datasets = append(o.datasets, d)
		for _, first := range o.firstPlacements {
			if first.isOn(u.ID, u.Copy.Host) && len(u.Copy.Writes) > 0 {
				first.isExempt = true // this slot doesn't start empty
			}
		}
	}
	if !u.ReadOnly {
		d.isClaimed = true
	}
	o.assign(regularSlot(t.SlotId), d)

	o.noteUse(u.Copy)
	// checkData has judged the copy's past. From now on it is an ordinary copy in use.
	h := o.history(u.Copy)
	h.isGivenUp = false
	h.isMoveSource = false
	h.isUnusedMoveResult = false
}

// datasetInCopy returns the newest dataset that is in a mounted copy, or nil.
func (o *Oracle) datasetInCopy(u simulate.Use) *dataset {
	for _, d := range slices.Backward(o.datasetsOf(u.ID)) {
		if d.copy == u.Copy {
			return d
		}
	}
	return nil
}
