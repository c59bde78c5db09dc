package simtest

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/simulate"
)

// checkMove checks that a move which the cluster calls committed has brought all writes along, and follows the data.
func (o *Oracle) checkMove(from, to *api.Volume) {
	for _, d := range o.datasets {
		if isCopyOf(d.copy, from) {
			o.followMove(d, to)
		}
	}
}

// followMove expects a dataset in the target of a committed move from now on.
func (o *Oracle) followMove(d *dataset, to *api.Volume) {
	// A global service may have used the copy too, as before a change of its mode. Its slot stays on the old node.
	d.slots = slices.DeleteFunc(d.slots, isGlobalSlot)

	// Whatever has arrived, the commit has made the source outdated, and its time in the trash begins.
	source := o.history(d.copy)
	source.isMoveSource = true
	source.lastUse = o.world.Now

	if result := o.completeCopy(d, to); result != nil {
		d.copy = result
		o.history(result).isProtected = len(result.Writes) > 0
		o.history(result).isUnusedMoveResult = true
		return
	}
	if d.isRequired() {
		o.failf("the move of %s to %s has lost some of its %d writes", where(d.copy), to.NodeName, len(d.writes))
	}
	// The dataset stays in the source. Any writes there must last for trashTime, even if an earlier move brought them.
	source.isProtected = len(d.copy.Writes) > 0
	source.isUnusedMoveResult = false
}

// completeCopy returns the newest copy of a row that has all writes of a dataset, or nil. Destroyed copies count too:
// if a test destroys the result between the last pass and the commit, the move isn't to blame.
func (o *Oracle) completeCopy(d *dataset, row *api.Volume) *simulate.Copy {
	for _, c := range slices.Backward(o.Named(row.NodeName, NameOnDisk(row))) {
		if d.isContainedIn(c) {
			return c
		}
	}
	return nil
}

// checkRollback checks an automatic return to a snapshot. It may only drop the writes of migrations, which tests call
// "migrate". A simulated task only writes once it is ready, so any other write stands for data of clients. mayBeLost is
// no excuse here, because the engine must never take data back by itself once a task has served.
func (o *Oracle) checkRollback(snapshot *api.Volume) {
	for _, d := range o.datasetsOf(snapshot.Id) {
		if d.copy.Host != snapshot.NodeName {
			continue // a snapshot only replaces the copy on its own node
		}
		copies := o.Named(snapshot.NodeName, NameOnDisk(snapshot))
		if len(copies) == 0 {
			o.failf("a rollback replaces %s with a snapshot that isn't on the disk", where(d.copy))
			return
		}
		inSnapshot := copies[0].Writes // a snapshot has a generation of its own, so no other copy has its name
		for _, write := range d.writes {
			if !slices.Contains(inSnapshot, write) && !strings.Contains(write.By, "/migrate.") {
				o.failf("a rollback drops what %s has written to %s", write.By, where(d.copy))
			}
		}
		for task, uses := range o.world.Mounted() {
			if slices.ContainsFunc(uses, func(u simulate.Use) bool { return u.Copy == d.copy && !u.ReadOnly }) {
				o.failf("a rollback replaces %s while %s may write to it", where(d.copy), task)
			}
		}
	}
}
