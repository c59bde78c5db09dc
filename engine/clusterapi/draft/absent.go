package draft

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/presence"
)

// warnOfAbsentNodes names the nodes that the changes to global services won't reach for now. It needs Draft.Changes.
func (d *Draft) warnOfAbsentNodes(v state.View) {
	for _, c := range d.Changes {
		svc := serviceIn(d.Release, c.Name)
		if c.Kind != api.KindService || svc.GetMode() != api.ModeGlobal || d.KeepStopped {
			continue
		}
		startsTasks := c.Effect == api.EffectRollout || c.Effect == api.EffectStart
		if !startsTasks && c.Effect != api.EffectReload {
			continue
		}
		need := presence.Need{Runtime: svc.Task.Runtime, NewTasks: startsTasks}
		present, absent := presence.Split(v, nodesOfGlobal(v, d.Release.Stack, svc), need)
		if len(absent) == 0 {
			continue
		}
		if len(present) == 0 {
			d.warnf("warning: no node can take the change to %s now: %s", svc.Name, presence.Describe(absent))
		} else {
			d.warnf("warning: the change to %s reaches %d of %d nodes now, and the rest will catch up later: %s",
				svc.Name, len(present), len(present)+len(absent), presence.Describe(absent))
		}
	}
}

// nodesOfGlobal returns the ids of the nodes that a global service is meant to run on.
func nodesOfGlobal(v state.View, stack string, svc *api.ServiceSpec) (ids []string) {
	var anchorHosts map[string]bool
	if anchor := svc.GetPlacement().GetNear(); anchor != "" {
		anchorHosts = reconcile.Hosts(v, spec.ServiceID(stack, anchor))
	}
	for _, n := range v.Nodes() {
		isCandidate := anchorHosts == nil || anchorHosts[n.Id]
		if isCandidate && n.Availability != api.NodeDrain && spec.CanRun(svc, n) {
			ids = append(ids, n.Id)
		}
	}
	return ids
}

// CheckPresence returns an error if a rollout of an operator's change would fail because it needs an absent node. Check
// does the same for a playbook.
func (b *Builder) CheckPresence(ctx context.Context, d *Draft) error {
	v := b.View()
	if d.KeepStopped || !hasAbsentNode(v, d.Release.Spec) {
		return nil
	}
	plan, err := b.simulateRollouts(ctx, d)
	if err != nil {
		return err
	}
	if why := d.rolloutNeedingAbsent(v, plan); why != "" {
		return refuseForAbsence(why)
	}
	return b.CheckNewReplicas(ctx, d)
}

func refuseForAbsence(why string) error {
	return refusal(Blocked, fmt.Errorf("nothing was changed: %s: try again when the node is back in service", why))
}

// hasAbsentNode reports whether some node couldn't start one of a stack's services.
func hasAbsentNode(v state.View, stack *api.StackSpec) bool {
	for _, n := range v.Nodes() {
		for _, svc := range stack.GetServices() {
			if presence.Check(v, n.Id, presence.ToStart(svc)) != nil {
				return true
			}
		}
	}
	return false
}

// rolloutNeedingAbsent returns which rollout of a plan fails for want of an absent node, or "". The plan may be nil.
func (d *Draft) rolloutNeedingAbsent(v state.View, p *api.Plan) string {
	for _, r := range p.GetRollouts() {
		svc := v.Service(r.Service)
		failed := firstFailedOp(r)
		if svc == nil || failed == nil {
			continue
		}
		if why := d.absenceBehind(v, p, svc, failed); why != "" {
			return fmt.Sprintf("the rollout of %s would fail, as %s", r.Service, why)
		}
	}
	return ""
}

// firstFailedOp returns the op that makes a rollout fail, or nil if it succeeds or is only undone with its release.
func firstFailedOp(r *api.PlannedRollout) *api.Op {
	end := slices.IndexFunc(r.Ops, func(op *api.Op) bool { return op.Kind == api.OpFail })
	for _, op := range r.Ops[:max(end, 0)] {
		if !op.Ok {
			return op
		}
	}
	return nil
}

// absenceBehind returns the absence that explains why an op fails in a plan, or "".
func (d *Draft) absenceBehind(v state.View, p *api.Plan, svc *api.Service, failed *api.Op) string {
	switch failed.Kind {
	case api.OpRun:
		if job := v.Service(spec.ServiceID(svc.Stack, failed.Text)); job != nil {
			return d.slotNeedingAbsent(v, p, job, nil)
		}
		return ""
	case api.OpWaitHealthy, api.OpSnapshot:
		return d.slotNeedingAbsent(v, p, svc, failed.Failed)
	default:
		return ""
	}
}

// slotNeedingAbsent names a slot that holds a service up by waiting for an absent node, or returns "". failed has the
// ids of the slots that don't become ready in the plan.
func (d *Draft) slotNeedingAbsent(v state.View, p *api.Plan, svc *api.Service, failed []string) string {
	unplaced := filter(p.Tasks, func(t *api.PlannedTask) bool {
		return t.Reason != "" && strings.HasPrefix(t.Slot, svc.Id+".")
	})
	if len(unplaced) > 0 {
		if why := dependencyNeedingAbsent(v, d.asReleased(svc)); why != "" {
			return why
		}
	}
	stuck := slices.Clone(failed)
	for _, t := range unplaced {
		if t.AwaitsData || !fitsPresentNode(v, svc.Spec) {
			stuck = append(stuck, t.Slot)
		}
	}
	for _, slot := range v.SlotsOf(svc.Id) {
		if absence := presence.OfLastNode(v, svc, slot); absence != nil && slices.Contains(stuck, slot.Id) {
			return describeNeed(slot, absence)
		}
	}
	if slices.ContainsFunc(unplaced, func(t *api.PlannedTask) bool { return slices.Contains(failed, t.Slot) }) {
		return "" // it lacks room on the nodes that are present
	}
	return firstWaitingSlot(v, svc) // without that one, the others may not stop
}

// asReleased returns a service with the spec that the draft gives it, which may have other dependencies.
func (d *Draft) asReleased(svc *api.Service) *api.Service {
	released := proto.CloneOf(svc)
	released.Spec = cmp.Or(serviceIn(d.Release, svc.Name), svc.Spec)
	return released
}

// dependencyNeedingAbsent names a slot of a dependency that is down until an absent node returns, or returns "".
func dependencyNeedingAbsent(v state.View, svc *api.Service) string {
	for _, needed := range v.AllNeeds(svc) {
		if slices.ContainsFunc(v.TasksOf(needed.Id), state.IsServingReachable) {
			continue
		}
		if why := firstWaitingSlot(v, needed); why != "" {
			return why
		}
	}
	return ""
}

func firstWaitingSlot(v state.View, svc *api.Service) string {
	for _, slot := range v.SlotsOf(svc.Id) {
		if absence := presence.OfSlot(v, svc, slot); absence != nil {
			return describeNeed(slot, absence)
		}
	}
	return ""
}

func fitsPresentNode(v state.View, svc *api.ServiceSpec) bool {
	return slices.ContainsFunc(v.Nodes(), func(n *api.Node) bool {
		return spec.CanRun(svc, n) && presence.Check(v, n.Id, presence.ToStart(svc)) == nil
	})
}

func describeNeed(slot *api.Slot, absence *presence.Absence) string {
	return fmt.Sprintf("it needs %s, but %s", rollout.Short(slot.Id), absence)
}
