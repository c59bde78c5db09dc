package control

import (
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
	"orch/engine/volume/operation"
	"orch/engine/volume/place"
	"orch/internal/shellwords"
)

// Advice returns what an operator can do for a service whose task waits for a node or a dependency, or "". It only
// looks at the first such task, which it places in a trial (see trial.go).
func Advice(v state.View, svc *api.Service, now time.Time) string {
	for task := range v.EachTaskOf(svc.Id) {
		if !state.Wanted(task) || task.NodeId != "" {
			continue
		}
		t := newTrial(v, svc, now)
		// If a service that it needs can't start, that has to be solved first.
		if next := t.startNeeds(svc); next != nil {
			return next.Advice
		}
		r, home := t.requestOutsidePass(svc, task)
		if whyAwaitData(home) != nil || t.try(v, r).Node != "" {
			return "" // the task waits for its data, or a node would take it
		}
		_, advice := t.advise(r, home)
		return advice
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
			next.Problem, next.Advice = d.Problem, d.Advice
		}
	}
	return next
}

// advise returns what to do about a request that no node fits, and the name of the node that this is about. It tries
// each remedy on the scheduler, and returns the first that works. The task must not be waiting for its data.
func (t *trial) advise(r schedule.Request, home *place.Home) (node, advice string) {
	if node, advice := t.adviseMove(r, home); advice != "" {
		return node, advice
	}
	// Bringing a node back, activating it or labeling it is better than also scaling other services down.
	for _, scope := range []repairScope{onlyTheNode, alsoOtherServices} {
		if node, steps := t.shortestRepair(r, scope); steps != nil {
			return node, strings.Join(steps, ", then ")
		}
	}
	// A repair may be one half of the remedy, if the task would still be too large afterwards.
	r.Spec = proto.CloneOf(r.Spec)
	r.Spec.Resources = nil
	if node, steps := t.shortestRepair(r, onlyTheNode); steps != nil {
		steps = append(steps, "make room on "+node+" or lower the resources in its playbook")
		return node, strings.Join(steps, ", then ")
	}
	// No command helps if the task is tied to the node r.Pin, and its runtime there, such as Docker, is broken.
	if n := t.view.Node(r.Pin); r.IsTied() && spec.RuntimeError(n, r.Spec.Runtime) != "" {
		advice = "repair node " + n.Name
		if r.Service.Spec.Mode == api.ModeGlobal {
			advice += ", or do without it: `orch node drain " + n.Name + "`"
		}
		return n.Name, advice
	}
	return "", "repair or add a node that can run it (see `orch node ls`), or change what it needs in its playbook"
}

// adviseMove is like advise, if moving the volume that ties a request to its node would help. Otherwise it returns "".
func (t *trial) adviseMove(r schedule.Request, home *place.Home) (node, advice string) {
	if !home.IsFixed() {
		return "", "" // no data ties the task to a node
	}
	// This only plans the move, which also chooses its target. An error means that a move is no remedy.
	move, err := operation.Move(t.view, operation.MoveRequest{Volume: home.Row.Id, From: home.Node}, t.now)
	if err != nil || !t.fitsOn(r, move.Operation.GetTarget()) {
		return "", ""
	}
	source := t.view.Node(home.Node).GetName()
	target := t.view.Node(move.Operation.GetTarget()).GetName()
	command := "orch volume move " + shellwords.Quote(home.Row.Id) + " " + target
	if len(t.view.Copies(home.Row.Id)) > 1 {
		command += " --node " + source
	}
	return source, "run `" + command + "` to move the volume from " + source + " to " + target
}

// fitsOn reports whether a request fits a node, regardless of where its data is. A move only checks that for the tasks
// that use the volume, not for those that have to run near them.
func (t *trial) fitsOn(r schedule.Request, node string) bool {
	r.TieTo(node, r.PinWhy)
	r.FallbackNode = ""
	return t.try(t.view, r).Node != ""
}
