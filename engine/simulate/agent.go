package simulate

import (
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// agent is the fake agent of a node. local holds the real state of its tasks, which is kept while
// the node is disconnected.
type agent struct {
	node     string // id
	host     string // name
	down     bool
	noDocker bool // see DockerHangs
	local    map[string]*api.TaskStatus
	keeper   keeper
	worker   worker
}

// step is one turn of an agent: it looks after its volumes, then its backups, then its tasks. The turn ends with the
// first of these that commits something.
// The order matters, because a task may only start once the agent has the newest rows of its volumes. Setting w.roused
// gives the agent another turn at the same instant.
func (a *agent) step(w *World) (worked bool, err error) {
	if a.down {
		return false, nil
	}
	if worked, err = a.syncVolumes(w); worked || err != nil {
		w.roused[a.node] = true // its tasks need another turn, after the next orders
		return worked, err
	}
	if worked, err = a.doRuns(w); worked || err != nil {
		w.roused[a.node] = true
		return worked, err
	}
	statuses := a.advanceTasks(w)
	if len(statuses) == 0 {
		return a.keeper.changed, nil // a changed disk is reported in the next turn
	}
	return true, w.commitReports(&api.ReportStatus{NodeId: a.node, Statuses: statuses})
}

// advanceTasks advances the node's live tasks and forgets the others. It returns the statuses that the engine lacks.
func (a *agent) advanceTasks(w *World) (changed []*api.TaskStatus) {
	v := w.State.View()
	a.stopGivenUp(w, v)
	seen := map[string]bool{}
	for _, t := range v.TasksOn(a.node) {
		if !state.Live(t) {
			continue
		}
		if w.flawless && !state.Changing(t) {
			continue // it serves and nothing fails in this world, so a plan needn't spend time on it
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

// advanceTask takes a task one state further, or as far as it gets if the world is Quick. It returns the status to
// report.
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
		a.noteState(w, t.Id, current.State, next.State)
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

// nextTaskChange returns when a fate or a broken image next changes a task of the node, or zero.
func (a *agent) nextTaskChange(w *World) (at time.Time) {
	if w.Fate == nil && len(w.broken) == 0 {
		return time.Time{}
	}
	v := w.State.View()
	for id, st := range a.local {
		t := v.Task(id) // nil if the engine has deleted it
		at = span.Earlier(at, w.fate(t).due(st, w.Now))
		image := v.Version(t.GetServiceId(), t.GetVersion()).GetTask().GetImage()
		if b := w.broken[image]; b.failsLater() && st.ReadySince != nil {
			at = span.Earlier(at, st.ReadySince.AsTime().Add(b.after))
		}
	}
	return at
}
