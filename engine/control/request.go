package control

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// request returns the scheduler's request for a task. Tasks of global services are pinned to their
// node, those with data to the node that has it, and others with an anchor to its node.
func (p *planner) request(pl planned, t *api.Task) (r schedule.Request) {
	defer p.heedDrain(&r)
	defer p.followOperation(&r)
	svc := pl.svc
	r = schedule.Request{
		Task: t, Service: svc, Spec: cmp.Or(p.view.Version(svc.Id, t.Version).GetTask(), svc.Spec.GetTask()),
		Stack:     p.stackOf(svc),
		Networked: len(p.view.AttachedTo(svc.Id, t.Version)) > 0,
		External:  p.view.ExternalNetworks(svc.Id, t.Version),
		Volumes:   p.view.ExternalVolumes(t),
		Forget:    p.now.Add(-schedule.FailureMemory),
	}
	if svc.Spec.Mode == api.ModeGlobal {
		r.Pin = p.nodeNamed(state.SlotNode(&api.Slot{Key: strings.TrimPrefix(t.SlotId, svc.Id+".")}))
		p.tie(&r)
		return r
	}
	if old, settled := p.predecessor(pl, t); old != nil {
		switch s := p.view.Version(svc.Id, old.Version).GetTask(); {
		case t.Hold:
			r.Instead, r.InsteadSpec = old, s
		case settled:
			r.Before, r.BeforeSpec = old, s
		}
	}
	if t.Attempt > 1 {
		prev := p.view.Task(state.TaskID(t.SlotId, t.Attempt-1))
		p.weighFailures(&r, prev)
		switch {
		case state.ShouldMove(prev):
			r.Avoid = prev.NodeId
		case p.isAnchor(svc):
			r.Keep = prev.GetNodeId() // so that those near it needn't move
		}
	}
	p.tie(&r)
	if a := pl.plan.Near[t.SlotId]; a.Node != "" && (r.Pin == "" || r.Loose) {
		r.Pin, r.PinWhy, r.Loose = a.Node, phrase.Quote(a.Slot), false
	}
	p.keepPlace(&r)
	return r
}

// weighFailures makes a request avoid the nodes where its version has failed, if its slot keeps failing, if the host
// kept the previous task prev from starting, or in a rollout, where each batch would wait for the same bad node. The
// failures since the slot's began aren't forgotten, however long the pauses between attempts are.
func (p *planner) weighFailures(r *schedule.Request, prev *api.Task) {
	since := prev.GetStatus().GetHostFaultSince()
	if r.Task.Failures > 1 { // a single one may come from a reboot
		since = r.Task.FailingSince
	}
	if since != nil && !since.AsTime().After(r.Forget) {
		r.Forget = since.AsTime().Add(-time.Nanosecond)
	}
	ro := p.view.Rollout(r.Service.RolloutId)
	r.Wary = since != nil || ro != nil && ro.Outcome == ""
}

// stackOf returns the stack that declares a service. Consecutive requests mostly have the same one.
func (p *planner) stackOf(svc *api.Service) *api.StackSpec {
	if p.declaring.GetStack() != svc.Stack || p.declaring.GetNumber() != svc.Release {
		p.declaring = p.view.Release(svc.Stack, svc.Release)
	}
	return p.declaring.GetSpec()
}

// isAnchor reports whether a service of the same stack runs near svc.
func (p *planner) isAnchor(svc *api.Service) bool {
	return slices.ContainsFunc(p.view.Needing(svc.Id), func(other *api.Service) bool {
		return other.Stack == svc.Stack && other.Spec.GetPlacement().GetNear() == svc.Name
	})
}

// nodeNamed returns the id of the node that a global service's slot is named after, or "none".
func (p *planner) nodeNamed(name string) string {
	return cmp.Or(p.view.NodeNamed(name).GetId(), "none")
}
