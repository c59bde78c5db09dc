package simtest

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/simulate"
)

// trashTime is how long data that was replaced or removed must stay on its disk.
const trashTime = 48 * time.Hour

// Oracle judges what happens to data. It sees the disks, the tasks that mount them and the responses to an operator's
// commands. It never trusts the cluster's rows about where data is. Its rules are:
//
//   - A task starts on the data that its slot has had (oracle_start.go).
//   - A slot that has had none doesn't start empty while data goes unused (oracle_empty.go).
//   - A task doesn't write while the one that it replaces still does (oracle_writers.go).
//   - A move or an automatic rollback loses no write (oracle_move.go).
//   - Agents only erase what was given up, after its time in the trash (Erasing).
//
// A copy is one volume or folder on one disk, and a dataset is the data in it. When db.1 first starts on node a, that
// begins a dataset. A move to node b takes the same dataset to another copy. If db.1 then starts on any other copy, the
// oracle records a Mistake.
type Oracle struct {
	Mistake error // the first one

	world           *simulate.World
	datasets        []*dataset
	histories       map[*simulate.Copy]*history
	destroyed       []*simulate.Copy // the copies that Destroy has taken off their disks
	firstPlacements []*firstPlacement
	// removedHosts have left the cluster at some time. It forgets their trash, and may use what they bring back.
	removedHosts map[string]bool

	// The playbook may change between a task's placement and its start: a release begins, turns back or removes a
	// service. The engine is only judged by what it knew at the placement. Both maps are by task id.
	volumesAtPlacement        map[string][]string
	isPlacedByCurrentPlaybook map[string]bool
}

// dataset is data that tasks go on writing to, from one copy to the next. A volume has several if it has a copy for
// each node of its service.
type dataset struct {
	volume          string           // id
	copy            *simulate.Copy   // that was mounted last
	writes          []simulate.Write // all that were acknowledged
	slots           []string         // whose tasks have had it last
	isKnownToLeader bool             // it was reported with data, or an operator has chosen it
	isClaimed       bool             // a task that may write has started on it, or an operator has chosen it
	mayBeLost       bool             // as for a temporary volume, or one destroyed before the leader knew of it
}

// history is what the oracle remembers of a copy.
type history struct {
	isProtected            bool      // from erasing: it has had real data, not just what an operation was copying
	lastUse                time.Time // trashTime counts from then
	isPurged               bool      // an operator lets it be erased before trashTime is over
	isLeftToGlobalServices bool      // an operator has chosen another copy for the replicas

	// These last until a task starts on the copy.
	isGivenUp          bool // it was replaced, removed or abandoned, so its writes may be lost
	isMoveSource       bool // of a committed move
	isUnusedMoveResult bool // a committed move has filled it
}

// NewOracle returns an oracle that is the witness of a world. Pass it each entry with Committed.
func NewOracle(w *simulate.World) *Oracle {
	o := &Oracle{
		world: w, histories: map[*simulate.Copy]*history{}, removedHosts: map[string]bool{},
		volumesAtPlacement: map[string][]string{}, isPlacedByCurrentPlaybook: map[string]bool{},
	}
	w.Witness = o
	return o
}

func (o *Oracle) failf(format string, args ...any) {
	if o.Mistake == nil {
		o.Mistake = fmt.Errorf(format, args...)
	}
}

func (o *Oracle) history(c *simulate.Copy) *history {
	if o.histories[c] == nil {
		o.histories[c] = &history{}
	}
	return o.histories[c]
}

// noteUse notes that a copy has been in use until now.
func (o *Oracle) noteUse(c *simulate.Copy) {
	h := o.history(c)
	h.lastUse = o.world.Now
	if len(c.Writes) > 0 {
		h.isProtected = true
	}
}

// datasetsOf returns the datasets of a volume.
func (o *Oracle) datasetsOf(volume string) (sets []*dataset) {
	for _, d := range o.datasets {
		if d.volume == volume {
			sets = append(sets, d)
		}
	}
	return sets
}

// datasetOfSlot returns the data that a slot has of a volume, or nil.
func (o *Oracle) datasetOfSlot(slot, volume string) *dataset {
	for _, d := range o.datasetsOf(volume) {
		if slices.Contains(d.slots, slot) {
			return d
		}
	}
	return nil
}

// assign notes which data of a volume a slot has.
func (o *Oracle) assign(slot string, to *dataset) {
	for _, d := range o.datasetsOf(to.volume) {
		d.dropSlot(slot)
	}
	to.slots = append(to.slots, slot)
}

func (d *dataset) dropSlot(slot string) {
	d.slots = slices.DeleteFunc(d.slots, func(s string) bool { return s == slot })
}

// isContainedIn reports whether a copy has all of the data. Writes are unique and only appended, so the last one proves
// it.
func (d *dataset) isContainedIn(c *simulate.Copy) bool {
	n := len(d.writes)
	if n == 0 {
		return true
	}
	return len(c.Writes) >= n && c.Writes[n-1] == d.writes[n-1]
}

// isRequired reports whether a task must not do without the data.
func (d *dataset) isRequired() bool { return len(d.writes) > 0 && !d.mayBeLost }

// Wrote implements simulate.Witness.
func (o *Oracle) Wrote(c *simulate.Copy) {
	h := o.history(c)
	// A write to the source of a committed move is lost. That is only acceptable if an operator has given the copy up.
	if h.isMoveSource && !h.isGivenUp {
		o.failf("%s writes to %s, but the data has moved on", c.Writes[len(c.Writes)-1].By, where(c))
	}
	for _, d := range o.datasets {
		if d.copy != c {
			continue
		}
		d.writes = c.Writes // the world never changes such a slice in place
		h.isProtected = true
		if !d.mayBeLost { // writes that may be lost needn't stay on the disk for trashTime
			h.lastUse = o.world.Now
		}
	}
}

// Reported implements simulate.Witness. Once the leader has heard of data, it must notice its loss.
func (o *Oracle) Reported(host string, r *api.VolumeReport) {
	for _, held := range r.Held {
		if held.Unowned || held.Empty {
			continue // an unowned copy only counts as the cluster's data once an operator has chosen it
		}
		for _, d := range o.datasets {
			if d.copy.Host == host && d.copy.Name == held.Place {
				d.isKnownToLeader = true
			}
		}
	}
}

// Erasing implements simulate.Witness. It fails unless an agent may erase the copy now.
func (o *Oracle) Erasing(c *simulate.Copy) {
	h := o.history(c)
	if !h.isProtected || len(c.Writes) == 0 {
		return // it is empty, or only holds an earlier pass of an operation
	}
	// A folder moves to node b, and an operator reverses that before any task has used it there. If b gets no orders in
	// between, it never sees the commit, and empties the folder as it does after a failed move.
	if h.isUnusedMoveResult && h.isGivenUp {
		return
	}
	if isUnmanaged(c) {
		o.failf("an agent erases %s, which orch doesn't manage", where(c))
	}
	if age := o.world.Now.Sub(h.lastUse); age < trashTime && !h.isPurged {
		o.failf("an agent erases %s after %s", where(c), age)
	}
	for _, d := range o.datasets {
		if d.copy == c && d.isRequired() {
			o.failf("an agent erases %s, which has current data", where(c))
		}
	}
}

// HasChoice reports whether a slot has never had a volume, while slots that were scaled away have left several copies
// with data. Only an operator may choose between those.
func (o *Oracle) HasChoice(slot, volume string) bool {
	if o.datasetOfSlot(slot, volume) != nil {
		return false
	}
	leftBehind := 0
	for _, d := range o.datasetsOf(volume) {
		if len(d.writes) > 0 && !slices.ContainsFunc(d.slots, o.isDeclared) {
			leftBehind++
		}
	}
	return leftBehind > 1
}

// HasLeft reports whether a host was ever removed from the cluster.
func (o *Oracle) HasLeft(host string) bool { return o.removedHosts[host] }

// IsTemporary reports whether a volume is declared with on_remove = "delete". Tests name such a volume "tmp".
func IsTemporary(volume string) bool { return strings.HasSuffix(volume, "/tmp") }

// NameOnDisk returns the name of a row's copy on its host.
func NameOnDisk(row *api.Volume) string {
	if row.Kind != api.VolumeManaged {
		return row.Name()
	}
	return api.VolumeName(row.Id, row.Generation)
}

func isCopyOf(c *simulate.Copy, row *api.Volume) bool {
	return c.Host == row.NodeName && c.Name == NameOnDisk(row)
}

// isUnmanaged reports whether a copy is a folder of its host, or anything else that orch doesn't manage.
func isUnmanaged(c *simulate.Copy) bool { return c.ID == "" }

func where(c *simulate.Copy) string { return c.Name + " on " + c.Host }
