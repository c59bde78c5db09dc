package state

import (
	"slices"

	"orch/engine/api"
)

// A restore that replays a database's history pauses the rest of its stack, and so does the undelete that reverses it.
// Before the commit, the operation's step says what that means for tasks. Afterward the database's row has a
// VolumePause, which outlasts the operation if that fails.

// ServicesToPause returns the sorted ids of the services that stop while the data of some databases in one stack is
// replaced. Jobs aren't listed, because a pause applies to all of them.
func (v View) ServicesToPause(databases []*api.Volume) (ids []string) {
	if len(databases) == 0 {
		return nil
	}
	needed := v.neededByServers(databases)
	for _, svc := range v.ServicesOf(databases[0].Stack()) {
		keepsRunning := needed[svc.Id] || v.writesHistory(svc)
		isLongRunning := svc.Spec.Mode != api.ModeJob && !svc.Removed
		if v.IsServerOf(svc, databases...) || (isLongRunning && !keepsRunning) {
			ids = append(ids, svc.Id)
		}
	}
	slices.Sort(ids)
	return ids
}

// IsServerOf reports whether a long-running service writes to the volume of one of some rows.
func (v View) IsServerOf(svc *api.Service, rows ...*api.Volume) bool {
	if svc.Spec.Mode == api.ModeJob || svc.Removed {
		return false
	}
	return slices.ContainsFunc(rows, func(row *api.Volume) bool { return v.MayWrite(svc, svc.Version, row) })
}

// neededByServers returns the ids of all services and jobs without which the servers of some databases can't start.
func (v View) neededByServers(databases []*api.Volume) map[string]bool {
	var queue []string
	for _, svc := range v.ServicesOf(databases[0].Stack()) {
		if v.IsServerOf(svc, databases...) {
			queue = append(queue, Needs(svc)...)
		}
	}
	needed := map[string]bool{}
	for i := 0; i < len(queue); i++ {
		if id := queue[i]; !needed[id] {
			needed[id] = true
			queue = append(queue, Needs(v.Service(id))...)
		}
	}
	return needed
}

// PausingVolumes returns the rows of the databases for which services or jobs are paused now.
func (v View) PausingVolumes() []*api.Volume { return find[*api.Volume](v, pausingVolumes, marked) }

// IsPausing reports whether a row, which may be nil, is among the PausingVolumes.
func IsPausing(row *api.Volume) bool {
	return row != nil && !row.InTrash() && (row.Pause != nil || pausesForCommit(row))
}

// pausesForCommit reports whether a row's history has been replayed, and its stack is paused for the commit.
func pausesForCommit(row *api.Volume) bool {
	op := row.Operation
	if !row.Busy() || op.Replay == nil || len(op.Pauses) == 0 {
		return false
	}
	return op.Step == api.VolumePrepare || op.Step == api.VolumeStop
}

// Pause says why the tasks of a service or job may not start. It is zero if they may.
type Pause struct {
	Row *api.Volume // of the database
	// Stopping has the ids of all paused services while their tasks have to stop. Otherwise it is empty.
	Stopping []string
}

// PauseOf returns how a service or job is paused.
func (v View) PauseOf(svc *api.Service) Pause {
	var databases []*api.Volume
	for _, row := range v.PausingVolumes() {
		if row.Stack() == svc.GetStack() {
			databases = append(databases, row)
		}
	}
	isJob := svc.GetSpec().GetMode() == api.ModeJob
	var pause Pause
	for _, row := range databases {
		isListed := isJob || slices.Contains(row.Pause.GetServices(), svc.Id)
		switch {
		case row.Pause.GetStopping() && isListed:
			return Pause{Row: row, Stopping: row.Pause.Services}
		case row.Operation.Halts() && slices.Contains(row.Operation.Pauses, svc.Id):
			return Pause{Row: row, Stopping: row.Operation.Pauses}
		case pausesForCommit(row) && isJob:
			// The operation waits for running jobs before it stops anything, so new ones could delay it without end.
			pause.Row = row
		case isListed && !v.IsServerOf(svc, databases...) && !v.neededByServers(databases)[svc.Id]:
			// All servers start together, as the one that has the row may need its peers to become ready.
			pause.Row = row
		}
	}
	return pause
}

// IsStoppable reports whether a task may be running, and its node could confirm its stop. Nobody can stop a task whose
// node or runtime is down, and waiting for it would keep other tasks down too.
func (v View) IsStoppable(t *api.Task) bool {
	return MayRun(t) && v.Node(t.NodeId).GetStatus() == api.NodeUp && t.Status.GetUnobservedSince() == nil
}
