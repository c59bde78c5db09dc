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
	node     string // id
	host     string // name
	down     bool   // it is disconnected, but its tasks run on
	noDocker bool   // its Docker doesn't answer; see World.DockerHangs

	// local has the real status of its tasks, by id. The engine only knows what has been reported (api.Task.Status).
	local  map[string]*api.TaskStatus
	keeper keeper // deletes, copies and reports volumes
	worker worker // makes, checks and restores backups
}

// step is one turn of an agent: it looks after its volumes, then its backups, then its tasks. The turn ends with the
// first of these that commits something, because a task may only start once the agent has the newest rows of its
// volumes.
//
// worked makes the world run another round at this instant, and w.roused says which agents get a turn in that round. An
// entry that changes a task rouses its node anyway, so only a turn that ends early has to set it.
func (a *agent) step(w *World) (worked bool, err error) {
	if a.down {
		return false, nil
	}
	if worked, err = a.syncVolumes(w); worked || err != nil {
		w.roused[a.node] = true
		return worked, err
	}
	if worked, err = a.doRuns(w); worked || err != nil {
		w.roused[a.node] = true
		return worked, err
	}
	statuses := a.advanceTasks(w)
	if len(statuses) == 0 {
		// There is no status to report, but the tasks may have changed the disk. syncVolumes reports that next.
		return a.keeper.isReportDue, nil
	}
	return true, w.commitReports(&api.ReportStatus{NodeId: a.node, Statuses: statuses})
}

// advanceTasks advances the node's live tasks and forgets the others. It returns the statuses that the engine lacks.
func (a *agent) advanceTasks(w *World) (changed []*api.TaskStatus) {
	v := w.State.View()
	a.stopGivenUp(w, v) // first, so that no task starts on data that a replaced one still writes to
	seen := map[string]bool{}
	for _, t := range v.TasksOn(a.node) {
		if !state.Live(t) {
			continue
		}
		// Nothing fails in the world of a plan, so a task that serves needs no turn. Its local status is dropped below,
		// and advanceTask takes it from the row again when it is needed.
		if w.flawless && !state.Changing(t) {
			continue
		}
		seen[t.Id] = true
		if st := a.advanceTask(w, v, t); !proto.Equal(st, t.Status) {
			changed = append(changed, proto.CloneOf(st))
		}
	}
	for id := range a.local {
		if !seen[id] {
			delete(a.local, id)
		}
	}
	return changed
}

// advanceTask takes a task one state further, and returns the status to report. With World.Quick, it takes the task
// through all states that it can reach at this instant, which saves their entries.
func (a *agent) advanceTask(w *World, v state.View, t *api.Task) *api.TaskStatus {
	if a.local[t.Id] == nil {
		a.local[t.Id] = proto.CloneOf(t.Status)
	}
	if a.noDocker && isContainer(v, t) {
		return a.withoutDocker(w, t)
	}
	for {
		current := a.local[t.Id]
		next := a.nextStatus(w, v, t, current)
		if next == nil {
			return current
		}
		a.writeOnTransition(w, t.Id, current.State, next.State)
		a.local[t.Id] = next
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
	if !a.down {
		return
	}
	for _, t := range w.State.View().TasksOn(a.node) {
		if t.Deadline != nil && w.Now.After(t.Deadline.AsTime()) {
			w.End(t.Id, "its node stopped it at the job's timeout")
		}
	}
}

// nextTaskChange returns when a task of the node next changes by itself, or zero. Tests schedule such changes for a
// task (World.Fate) or for all tasks of an image (World.Break).
func (a *agent) nextTaskChange(w *World) (at time.Time) {
	if w.Fate == nil && len(w.broken) == 0 {
		return time.Time{}
	}
	v := w.State.View()
	for id, st := range a.local {
		t := v.Task(id) // nil if the engine has deleted it
		at = span.Earlier(at, w.fate(t).due(st, w.Now))
		image := v.Version(t.GetServiceId(), t.GetVersion()).GetTask().GetImage()
		// The caller has settled the world, so a task that was due to fail has failed and left a.local.
		if b := w.broken[image]; b.failsLater() && st.ReadySince != nil {
			at = span.Earlier(at, st.ReadySince.AsTime().Add(b.after))
		}
	}
	return at
}
