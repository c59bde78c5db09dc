package operation

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The commit is the one log entry after which tasks use the new data. In a move from node a to b, the row gets node b
// and the new generation, a new row keeps a's copy in the trash, and the successors, the tasks that were prepared on b,
// may start.

// commit gives the rows their new generations, if any, and lets the successors start, in one entry.
func (r *runner) commit() {
	if r.isMove() {
		r.recordPass() // before enter clears its result; finishStep has done that for an import or a restore
	}
	r.enter(api.VolumeStart, startTimeout)
	if r.isSourceLost() { // a recovery, whose old tasks can't be stopped
		r.giveUpTasks()
	}
	if !r.isBackup() {
		for _, row := range r.editRows() {
			r.trashOldData(row) // first, while the row still describes the old copy
			r.switchToNewData(row)
			r.recordOrigin(row)
			r.holdClients(row)
		}
	}
	r.noteLeftOut()
	r.startSuccessors()
}

// trashOldData keeps the generation that a row has had until the commit in the trash.
func (r *runner) trashOldData(row *api.Volume) {
	// The report that a slot's task has created it may still be on its way. But no task starts on a restore's new row.
	mayExist := row.Exists || (len(row.Slots) > 0 && !row.Operation.FillsNewRow)
	if row.Kind != api.VolumeManaged || !mayExist {
		return
	}
	trash := &api.VolumeTrash{
		At:        r.timestamp(),
		Until:     timestamppb.New(r.now.Add(api.TrashFor)),
		By:        r.op.By,
		Operation: r.op.Id,
		Pauses:    r.op.Pauses,
	}
	switch {
	case r.isMove():
		trash.ReasonPhrase = phrase.MovedTo(r.targetName())
	case r.isSourceLost():
		trash.ReasonPhrase = phrase.Orphaned
		trash.Until = nil   // it may be the only copy of what was written after the backup
		trash.Unseen = true // until its node is back, and reports it
	case r.kind.Restores:
		trash.ReasonPhrase = phrase.ReplacedByRestore
	default:
		trash.ReasonPhrase = phrase.ReplacedByImport
	}
	r.addToTrash(proto.CloneOf(row), trash)
}

// switchToNewData points a row to the generation on its target, and resets all that it said about the old copy.
func (r *runner) switchToNewData(row *api.Volume) {
	op := row.Operation
	row.NodeId = op.Target
	row.NodeName = r.nodeName(op.Target)
	row.Generation = op.Generation
	row.Mark = op.Passes[len(op.Passes)-1].Mark // the last pass is recorded by now; see commit
	row.Exists = true

	row.Empty = false
	row.Written = false // it marks a copy that was reported empty, and has had a writer since
	row.Missing = false
	row.Unowned = false
	row.Adopted = false
	row.Former = ""
	row.Formerly = nil
}

// recordsOrigins is the command set since which rows have an origin. An older leader would replace a row's data, and
// leave its origin as it was.
const recordsOrigins = 14

// recordOrigin notes where a row's new data comes from, which has to outlast the row's next operation.
func (r *runner) recordOrigin(row *api.Volume) {
	if r.isMove() || r.view.Cluster().GetVersion() < recordsOrigins {
		return
	}
	op := row.Operation
	row.Origin = &api.VolumeOrigin{Generation: op.Generation, Replay: op.Replay}
	if state.RestoredFrom(row) == row.Id { // the data is this volume's own, from an earlier time
		row.Origin.TakenAt = op.TakenAt
	}
}

// startSuccessors releases the held tasks in the entry of the commit. With no task to wait for, that ends the
// operation.
func (r *runner) startSuccessors() {
	successors := r.startingSuccessors()
	for _, t := range successors {
		// Package reconcile releases the tasks that have to wait for their dependencies. Apply keeps paused ones held.
		if len(r.view.Service(t.ServiceId).GetSpec().GetDependsOn()) == 0 {
			r.changeTask(&api.TaskChange{Id: t.Id, ClearHold: true, ClearWait: true})
		}
	}
	if len(successors) == 0 && len(r.op.Pauses) == 0 {
		r.recordDowntime()
		r.succeed()
	}
}

// addToTrash stores a row as a new one in the trash. It changes the row.
func (r *runner) addToTrash(row *api.Volume, trash *api.VolumeTrash) {
	volumes := r.entry().Volumes
	row.Number, _ = r.view.NextCopy(row.Id)
	for _, other := range volumes.Put { // the restore of a stack may add several rows to one volume
		if other.Id == row.Id {
			row.Number = max(row.Number, other.Number+1)
		}
	}
	row.Epoch = 0 // it hasn't been stored yet
	row.Operation = nil
	row.Pause = nil
	row.Trash = trash
	volumes.Put = append(volumes.Put, row)
}

// recordDowntime records for how long the tasks have been stopped, if they were and that isn't recorded yet.
func (r *runner) recordDowntime() {
	if r.op.StoppedAt == nil || r.op.Stopped != nil {
		return
	}
	downtime := r.now.Sub(r.op.StoppedAt.AsTime())
	r.update(func(op *api.VolumeOperation) { op.Stopped = durationpb.New(downtime) })
}
