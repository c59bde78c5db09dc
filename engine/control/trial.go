package control

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// A service that sleeps has no task that could show a problem, such as that its node has filled up. So a trial places
// an imaginary first task with the real scheduler, and stores nothing. If web sleeps and depends on db, which sleeps
// too, the trial places db first, and then web in the room that is left.

// trial places the first task of a service, after the tasks of the services that have to wake with it.
type trial struct {
	planner
	actual    state.View // that an operator's command would meet; it differs from view in the simulation of a plan
	placed    []schedule.Request
	nodes     map[string]string // where those tasks go, by service id
	visited   map[string]bool   // by service id
	protected []string          // ids of the service and of all that it needs, which must not make room for it
}

func newTrial(v state.View, svc *api.Service, now time.Time) *trial {
	t := &trial{planner: planner{view: v, now: now}, actual: v, nodes: map[string]string{}, visited: map[string]bool{}}
	t.protect(svc)
	return t
}

// protect adds a service, which may be nil, and all that it needs to t.protected.
func (t *trial) protect(svc *api.Service) {
	if svc != nil && !slices.Contains(t.protected, svc.Id) {
		t.protected = append(t.protected, svc.Id)
		for _, id := range state.Needs(svc) {
			t.protect(t.view.Service(id))
		}
	}
}

// start places the first task of a service. It returns the problem if that fails, the node if the task depends on that
// very node, and otherwise nil.
func (t *trial) start(svc *api.Service) *api.NextStart {
	if next := t.startNeeds(svc); next != nil {
		return next
	}
	r, home := t.firstRequest(svc)
	if whyAwaitData(home) != nil {
		return t.withoutData(home)
	}
	d := t.try(t.view, r)
	// Lingering tasks were scaled away and only finish their requests. A pass would take their room (see reclaim.go).
	if d.Node == "" && t.view.HasLingering() {
		d = t.try(withoutLingering(loadedCluster{View: t.view}), r)
	}
	if d.Node == "" {
		next := t.advise(r, home)
		next.Problem = phrase.Text(d.Reason)
		return next
	}
	t.placed = append(t.placed, r)
	t.nodes[svc.Id] = d.Node
	// The scheduler only chooses a paused or drained node if no other node can take the task (see sleep.go).
	if n := t.view.Node(d.Node); r.IsTied() || n.Availability != api.NodeActive {
		return &api.NextStart{Node: n.Name}
	}
	return nil
}

// startNeeds places the sleeping services that svc needs, also through a job, and returns the first problem or nil.
func (t *trial) startNeeds(svc *api.Service) *api.NextStart {
	t.visited[svc.Id] = true
	for _, name := range spec.Needs(svc.Spec) {
		if next := t.startNeed(svc, name); next.GetProblem() != "" {
			next.Problem = fmt.Sprintf("it needs %s: %s", name, next.Problem)
			return next
		}
	}
	return nil
}

// startNeed is like start for one service that svc needs. It returns nil if that needn't be started.
func (t *trial) startNeed(svc *api.Service, name string) *api.NextStart {
	id := spec.ServiceID(svc.Stack, name)
	if t.visited[id] {
		return nil
	}
	other := t.view.Service(id)
	switch {
	case other == nil || other.Removed:
		return &api.NextStart{Problem: "it doesn't exist", Advice: "deploy " + id + ", or remove the dependency"}
	case t.view.Stack(other.Stack).GetStopped():
		return &api.NextStart{Problem: "its stack is stopped", Advice: "run `orch stack start " + other.Stack + "`"}
	// The other service is scaled to 0. That doesn't hold up a dependent, but `near` needs a task to follow.
	case t.view.Idle(other) && name == svc.Spec.GetPlacement().GetNear():
		return &api.NextStart{Problem: "it has no task", Advice: "run `orch service scale " + id + "=1`"}
	case other.Spec.Mode == api.ModeJob:
		return t.startNeeds(other) // the job doesn't run again, but what it depends on wakes
	case awaitsNextStart(t.view, other):
		return t.start(other)
	}
	return nil
}

// firstRequest returns the request that a pass would make for the first task of a service.
func (t *trial) firstRequest(svc *api.Service) (schedule.Request, *place.Home) {
	key := t.view.WakingKey(svc.Id) // its first slot with data, or "1"
	slot := state.SlotID(svc.Id, key)
	near := reconcile.Anchors(t.view, svc, key)
	// An anchor that sleeps too has no node in the state, but this trial has just found one for it.
	if name := svc.Spec.GetPlacement().GetNear(); name != "" && near[slot].Node == "" {
		near[slot] = reconcile.Anchor{Slot: name, Node: t.nodes[spec.ServiceID(svc.Stack, name)]}
	}
	// Attempts are numbered from 1, so no real task has this id.
	task := &api.Task{Id: state.TaskID(slot, 0), ServiceId: svc.Id, SlotId: slot, Version: svc.Version}
	r, home := t.request(servicePlan{svc, &reconcile.Plan{Near: near}}, task)
	if svc.Spec.Mode == api.ModeJob { // runs take turns, so a lack of room says nothing about the next one
		r.Spec = proto.CloneOf(r.Spec)
		r.Spec.Resources = nil
		r.Spec.HostPorts = nil
		r.Spec.Gpus = ""
		r.Spec.Sidecars = nil
	}
	return r, home
}

// try returns the decision on a request that follows the ones placed so far.
func (t *trial) try(c schedule.Cluster, r schedule.Request) schedule.Decision {
	return schedule.Place(c, append(slices.Clip(t.placed), r))[len(t.placed)]
}
