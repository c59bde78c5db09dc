package simulate

import (
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// agent is the fake agent of a node.
type agent struct {
	nodeID         string
	host           string // the node's name, which also identifies its disk
	isDisconnected bool   // its tasks run on, and the leader may not have noticed yet
	dockerHangs    bool
	isDiskSeeded   bool // see seededDisk

	// actual has the real status of its tasks, by id. The engine only knows what has been reported (api.Task.Status).
	actual  map[string]*api.TaskStatus
	mounts  map[string][]Use // of the tasks that run, by id
	volumes volumeSync
	backups backupWorker
}

// step is one turn of an agent: it looks after its volumes, then its backups, then its tasks. The turn ends with the
// first of these that commits something, because a task may only start once the agent has the newest rows of its
// volumes.
func (a *agent) step(w *World) (needsAnotherRound bool, err error) {
	if a.isDisconnected {
		return false, nil
	}
	committed, err := a.syncVolumes(w)
	if !committed && err == nil {
		committed, err = a.workOnBackups(w)
	}
	if committed || err != nil {
		w.needsTurn[a.nodeID] = true // to look at its tasks
		return committed, err
	}
	statuses := a.advanceTasks(w)
	if len(statuses) == 0 {
		// There is no status to report, but the tasks may have changed the disk. syncVolumes reports that next.
		return a.volumes.isReportDue, nil
	}
	return true, w.commitReports(&api.ReportStatus{NodeId: a.nodeID, Statuses: statuses})
}

// advanceTasks advances the node's live tasks and forgets the others. It returns the statuses that the engine lacks.
func (a *agent) advanceTasks(w *World) (changed []*api.TaskStatus) {
	v := w.State.View()
	a.stopGivenUp(w, v) // first, so that no task starts on data that a replaced one still writes to
	tracked := map[string]bool{}
	for _, t := range v.TasksOn(a.nodeID) {
		if !state.Live(t) {
			continue
		}
		if w.skipsServingTasks && !state.Changing(t) {
			continue // advanceTask takes its status from the row again once it changes
		}
		tracked[t.Id] = true
		if st := a.advanceTask(w, v, t); !proto.Equal(st, t.Status) {
			changed = append(changed, proto.CloneOf(st))
		}
	}
	for id := range a.actual {
		if !tracked[id] {
			delete(a.actual, id)
		}
	}
	return changed
}

// advanceTask takes a task one state further, and returns the status to report. With World.Quick, it takes the task
// through all states that it can reach at this instant, which saves their entries.
func (a *agent) advanceTask(w *World, v state.View, t *api.Task) *api.TaskStatus {
	if a.actual[t.Id] == nil {
		a.actual[t.Id] = proto.CloneOf(t.Status)
	}
	if a.dockerHangs && isContainer(v, t) {
		return a.withoutDocker(w, t)
	}
	for {
		current := a.actual[t.Id]
		next := a.nextStatus(w, v, t, current)
		if next == current { // the same pointer means no change
			return current
		}
		a.writeOnTransition(w, t.Id, current.State, next.State)
		a.actual[t.Id] = next
		if !w.Quick {
			return next
		}
	}
}

func (w *World) commitReports(reports ...*api.ReportStatus) error {
	return w.commit(&api.Command{Kind: &api.Command_Reports{Reports: &api.Reports{Reports: reports}}})
}

// stopOverdue stops the tasks of jobs whose timeout has passed while the node is disconnected, as a real agent does. On
// a connected node, the engine stops them first.
func (a *agent) stopOverdue(w *World) {
	if !a.isDisconnected {
		return
	}
	for _, t := range w.State.View().TasksOn(a.nodeID) {
		if t.Deadline != nil && w.Now.After(t.Deadline.AsTime()) {
			w.EndTask(t.Id, "its node stopped it at the job's timeout")
		}
	}
}

// nextTaskChange returns when a task of the node next changes by itself, or zero. Tests schedule such changes for a
// task (World.Fate) or for all tasks of an image (World.Break).
func (a *agent) nextTaskChange(w *World) (at time.Time) {
	if w.Fate == nil && len(w.brokenImages) == 0 {
		return time.Time{}
	}
	v := w.State.View()
	for id, st := range a.actual {
		t := v.Task(id) // nil if the engine has deleted it
		at = span.Earlier(at, w.fate(t).due(st, w.Now))
		image := v.Version(t.GetServiceId(), t.GetVersion()).GetTask().GetImage()
		// The caller has settled the world, so a task that was due to fail has failed and left a.actual.
		if b := w.brokenImages[image]; b.failsLater() && st.ReadySince != nil {
			at = span.Earlier(at, st.ReadySince.AsTime().Add(b.readyFor))
		}
	}
	return at
}
