package simtest

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
)

// A copy is a volume or a folder on a simulated disk, and its history records what operators and moves did to it. A
// dataset is the data that slots expect: their acknowledged writes, and the copy that has them now. It matters if it
// has writes and isn't optional, as a temporary volume is. oracle.go declares both.

// Started implements simulate.Witness.
func (o *Oracle) Started(t *api.Task, uses []simulate.Use) {
	if slot, isTwin := state.TwinOf(t.SlotId); isTwin { // it must have the data of its slot
		t = proto.CloneOf(t)
		t.SlotId = slot
	}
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
	isData := slices.Contains(o.placedWith[t.Id], u.ID) && o.hasWriter(t, u.ID)
	return !isData
}

// checkData checks that a task starts with the data that it should have.
// It fails if the copy was given up, if the slot's data is in another copy, if the host has another copy with the data,
// or if a move has left this copy behind.
func (o *Oracle) checkData(t *api.Task, u simulate.Use) {
	c := u.Copy
	h := o.history(c)
	isManaged := u.Kind == api.VolumeManaged // a folder has no generations, so its path is used again
	isForgotten := o.removedHosts[c.Host]    // the cluster no longer knows what was in this host's trash

	hasDiscardedData := h.givenUp && len(c.Writes) > 0
	if isManaged && hasDiscardedData && !isForgotten {
		o.failf("%s starts on %s, which an operator has given up", t.Id, where(c))
	}
	if own := o.dataOf(t.SlotId, u.ID); own != nil && own.copy != c && own.matters() {
		o.failf("%s starts on %s with %d writes, but its data is %s with %d",
			t.Id, where(c), len(c.Writes), where(own.copy), len(own.writes))
	}
	if o.dataIn(u) != nil {
		return
	}

	// The copy has none of the volume's current data. CheckAtRest judges that for the data on other hosts.
	sets := o.setsOf(u.ID)
	for _, d := range sets {
		if d.matters() && d.copy.Host == c.Host {
			o.failf("%s starts on %s with %d writes, but there is data: %s",
				t.Id, where(c), len(c.Writes), where(d.copy))
		}
	}
	// A removed host may bring back the source of a move. That may only be used if no newer data is left.
	isAllThatIsLeft := isForgotten && !slices.ContainsFunc(sets, (*dataset).matters)
	if isManaged && h.moved && !isAllThatIsLeft {
		o.failf("%s starts on %s, which is outdated", t.Id, where(c))
	}
}

// noteStart notes that a mounted copy is the data of the task's slot from now on.
func (o *Oracle) noteStart(t *api.Task, u simulate.Use) {
	d := o.dataIn(u)
	if d == nil {
		// The copy begins a new dataset. Any writes in it belong to no other, as when an operator has put data there.
		d = &dataset{id: u.ID, copy: u.Copy, writes: u.Copy.Writes, optional: IsTemporary(u.ID)}
		o.sets = append(o.sets, d)
		for _, b := range o.beginnings { // the first placements of slots, which CheckAtRest has yet to judge
			if b.isOn(u.ID, u.Copy.Host) && len(u.Copy.Writes) > 0 {
				b.isExcused = true // this slot doesn't start empty
			}
		}
	}
	if !u.ReadOnly {
		d.established = true // a writer has started on it
	}
	o.assign(t.SlotId, d)

	o.noteUse(u.Copy)
	// checkData has judged the copy's past. From now on it is an ordinary copy in use.
	h := o.history(u.Copy)
	h.givenUp = false
	h.moved = false
	h.untouched = false // it was the result of a move on which no task had started
}

// dataIn returns the newest dataset that is in a mounted copy, or nil.
func (o *Oracle) dataIn(u simulate.Use) *dataset {
	for _, d := range slices.Backward(o.setsOf(u.ID)) {
		if d.copy == u.Copy {
			return d
		}
	}
	return nil
}
