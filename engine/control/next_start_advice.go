package control

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
	"orch/engine/volume/operation"
	"orch/engine/volume/place"
)

// Advice returns what an operator can do for a service whose task waits for a node or a dependency, or "". It only
// looks at the first such task, which it places in a trial (see trial.go).
func Advice(v state.View, svc *api.Service, now time.Time) string {
	return AdviceInPlan(v, v, svc, now)
}

// AdviceInPlan is like Advice for a service in v, which is a simulation that has started from the state actual.
func AdviceInPlan(v, actual state.View, svc *api.Service, now time.Time) string {
	for task := range v.EachTaskOf(svc.Id) {
		if !state.Wanted(task) || task.NodeId != "" {
			continue
		}
		t := newTrial(v, svc, now)
		t.actual = actual
		// If a service that it needs can't start, that has to be solved first.
		if next := t.startNeeds(svc); next != nil {
			return next.Advice
		}
		r, home := t.requestOutsidePass(svc, task)
		if whyAwaitData(home) != nil {
			continue // its wait says what to do
		}
		if t.try(v, r).Node != "" {
			return "" // a node would take it
		}
		return t.advise(r, home).Advice
	}
	return ""
}

// withoutData returns the start of a task that would wait for its data.
func (t *trial) withoutData(home *place.Home) *api.NextStart {
	next := &api.NextStart{Node: t.view.Node(home.Node).GetName()}
	// Only data that is missing or unusable is a problem. An operation in progress, such as a move, isn't.
	if !phrase.IsAboutData(home.Wait) || home.Wait.Code == phrase.AwaitsVolumeOperation("").Code {
		return next // the wait ends by itself
	}
	next.Problem = phrase.Text(home.Wait)
	next.Advice = "see `orch volume ls`" // these waits name their own commands
	if home.Row != nil {
		if d := volume.Diagnose(t.view, home.Row); d.Problem != "" {
			next = withSteps(next.Node, advice.On(t.view, t.now).ForVolume(home.Row)...)
			next.Problem = d.Problem
		}
	}
	return next
}

// withSteps returns a start with advice that has been tried. node is the name of the node that this is about.
func withSteps(node string, steps ...*api.AdviceStep) *api.NextStart {
	return &api.NextStart{Node: node, Advice: advice.Text(steps...), Steps: steps}
}

// withRepair returns a start with the advice to repair the node with a name.
func withRepair(node string, steps ...string) *api.NextStart {
	return &api.NextStart{Node: node, Advice: strings.Join(steps, ", then ")}
}

// advise returns what to do about a request that no node fits, as a start that only lacks its Problem. It tries
// each remedy on the scheduler, and returns the first that works. The task must not be waiting for its data.
func (t *trial) advise(r schedule.Request, home *place.Home) *api.NextStart {
	// Unlike a drain, a pause doesn't ask for the data to leave, so ending it is better than a move.
	if n := t.view.Node(r.Pin); r.IsTied() && n.GetAvailability() == api.NodePause {
		if steps := t.repair(n, r, onlyTheNode); steps != nil {
			return withRepair(n.Name, steps...)
		}
	}
	if next := t.adviseMove(r, home); next != nil {
		return next
	}
	// Bringing a node back, activating it or labeling it is better than also scaling other services down.
	for _, scope := range []repairScope{onlyTheNode, alsoOtherServices} {
		if node, steps := t.shortestRepair(r, scope); steps != nil {
			return withRepair(node, steps...)
		}
	}
	if next := t.adviseOnUnusableCopy(r); next != nil {
		return next
	}
	// A repair may be one half of the remedy, if the task would still be too large afterwards.
	r.Spec = proto.CloneOf(r.Spec)
	r.Spec.Resources = nil
	if node, steps := t.shortestRepair(r, onlyTheNode); steps != nil {
		steps = append(steps, "make room on "+node+" or lower the resources in its playbook")
		return withRepair(node, steps...)
	}
	// No command helps if the task is tied to the node r.Pin, and its runtime there, such as Docker, is broken.
	if n := t.view.Node(r.Pin); r.IsTied() && spec.RuntimeError(n, r.Spec.Runtime) != "" {
		step := "repair node " + n.Name
		if r.Service.Spec.Mode == api.ModeGlobal {
			step += ", or do without it: `orch node drain " + n.Name + "`"
		}
		return withRepair(n.Name, step)
	}
	return &api.NextStart{
		Advice: "repair or add a node that can run it (see `orch node ls`), or change what it needs in its playbook",
	}
}

// adviseMove is like advise, if moving the volume that ties a request to its node would help. Otherwise it returns nil.
func (t *trial) adviseMove(r schedule.Request, home *place.Home) *api.NextStart {
	if !home.IsFixed() {
		return nil // no data ties the task to a node
	}
	// Planning the move chooses its target. An error means that a move is no remedy.
	move, err := operation.Move(t.view, operation.MoveRequest{Volume: home.Row.Id, From: home.Node}, t.now)
	if err != nil || !t.fitsOn(r, move.Operation.GetTarget()) {
		return nil
	}
	source := t.view.Node(home.Node).GetName()
	target := t.view.Node(move.Operation.GetTarget())
	effect := "moves the volume from " + source + " to " + target.GetName()
	// In a plan, the volume may only exist because the simulated release has created it.
	step, err := advice.On(t.actual, t.now).Try(advice.Move(t.actual, home.Row, target), effect)
	if err != nil {
		return nil
	}
	return withSteps(source, step)
}

// adviseOnUnusableCopy is like advise, if only a copy with a problem keeps a request from a node, such as the copy of
// a removed node with the same name. Otherwise it returns nil.
func (t *trial) adviseOnUnusableCopy(r schedule.Request) *api.NextStart {
	if r.Unfit == nil {
		return nil // the task has no volumes
	}
	ignoringCopies := r
	ignoringCopies.Unfit = nil
	for _, row := range t.view.VolumesOf(r.Service.Stack) {
		n := t.view.NodeNamed(row.NodeName)
		if n == nil || row.InTrash() || !phrase.Same(r.Unfit(n.Id), phrase.HasUnusableCopy(row.Id)) {
			continue
		}
		if r.IsTied() && r.Pin != n.Id {
			continue
		}
		if d := volume.Diagnose(t.view, row); d.Problem != "" && t.fitsOn(ignoringCopies, n.Id) {
			next := withSteps("", advice.On(t.view, t.now).ForVolume(row)...)
			next.Advice = d.Problem + ": " + next.Advice
			return next
		}
	}
	return nil
}

// fitsOn reports whether a request fits a node, regardless of where its data is. A move only checks that for the tasks
// that use the volume, not for those that have to run near them.
func (t *trial) fitsOn(r schedule.Request, node string) bool {
	r.TieTo(node, r.PinWhy)
	r.FallbackNode = ""
	return t.try(t.view, r).Node != ""
}
