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
		source := d.copy
		if !isCopyOf(source, from) {
			continue
		}
		// The slots of a global service stay on their nodes, so they no longer count as users of data that has moved.
		d.slots = slices.DeleteFunc(d.slots, isGlobalSlot)
		// A test may have destroyed the result between the last pass and the commit. The move has lost nothing then, so
		// destroyed copies count too.
		for _, c := range o.Named(to.NodeName, NameOnDisk(to)) {
			if d.isContainedIn(c) {
				d.copy = c
			}
		}
		hasArrived := d.copy != source
		if !hasArrived && d.isRequired() {
			o.failf("the move of %s to %s has lost some of its %d writes", where(source), to.NodeName, len(d.writes))
		}
		o.history(source).isMoveSource = true
		o.history(source).lastUse = o.world.Now // its time in the trash begins
		o.history(d.copy).isProtected = len(d.copy.Writes) > 0
		o.history(d.copy).isUnusedMoveResult = hasArrived
	}
}

// checkRollback checks an automatic return to a snapshot. It may only drop the writes of migrations, which tests call
// "migrate". A simulated task only writes once it is ready, so any other write stands for data of clients.
func (o *Oracle) checkRollback(snapshot *api.Volume) {
	for _, d := range o.datasetsOf(snapshot.Id) {
		if d.copy.Host != snapshot.NodeName {
			continue // a snapshot only replaces the copy on its own node
		}
		// A snapshot has a generation of its own, so its name identifies one copy.
		inSnapshot := o.Named(snapshot.NodeName, NameOnDisk(snapshot))[0].Writes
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
