package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// During a trial, the tasks that a rollout has replaced keep running beside their successors, so that a rollback only
// has to switch the traffic. The default strategy begins with one.

// TrialSet is the command set since which all engines know trials, and the other steps of spec.Automatic.
const TrialSet = 15

// updatePolicy returns the policy with which a release updates a service.
func (w *writer) updatePolicy(d declaredService) *api.RolloutPolicy {
	p := d.spec.Update
	if p == nil {
		return nil
	}
	if snapshots := spec.Snapshots(d.release, d.spec); len(snapshots) > len(p.Snapshot) {
		p = proto.CloneOf(p)
		p.Snapshot = snapshots
	}
	if spec.HasDefaultStrategy(p) && w.set >= TrialSet && spec.HasAutomatic(w.Bundle(d.release.BundleHash)) {
		p = proto.CloneOf(p)
		p.Strategy = spec.Automatic
	}
	return p
}

// WithOrderForFiles returns a policy for a rollout, with the order stop-first if that replaces a writable config.
func WithOrderForFiles(p *api.RolloutPolicy, r *api.Rollout) *api.RolloutPolicy {
	if p == nil || !spec.ReplacesWritableConfig(r.From.GetTask(), r.To.GetTask()) {
		return p
	}
	stoppingFirst := proto.CloneOf(p)
	stoppingFirst.Order = api.OrderStopFirst
	if spec.LetsNoTaskStop(r.To, stoppingFirst) {
		return p
	}
	return stoppingFirst
}

// IsOnTrial reports whether a rollout, which may be nil, keeps the tasks that it has replaced.
func IsOnTrial(r *api.Rollout) bool {
	return isHeadingForward(r) && !r.Plain && isTrial(lastTrafficOp(r))
}

func isTrial(trafficOp *api.Op) bool { return trafficOp.GetText() == api.Trial }

// IsWithheld reports whether a task is ready, but no client may reach it yet.
func (v View) IsWithheld(t *api.Task) bool {
	if t.RolloutId == "" {
		return false
	}
	r := v.Rollout(v.Service(t.ServiceId).GetRolloutId())
	if t.Version != r.GetToVersion() {
		return false
	}
	// A rollback may end a moment before the task that has failed its visit is told to stop.
	if op := lastTrafficOp(r); r.Outcome == api.OutcomeRolledBack && isTrial(op) && op.Count == 0 {
		return t.Version != v.Slot(t.SlotId).GetVersion()
	}
	return TrafficOf(r).Withheld
}

// cancelTrial returns slots to the tasks that a trial has kept, before its rollout is superseded or starts over.
// Otherwise those would stop, and leave all clients to a version that hasn't passed. r may be nil.
func (w *writer) cancelTrial(r *api.Rollout) {
	if !IsOnTrial(r) {
		return
	}
	isKept := func(t *api.Task) bool { return t.Version != r.ToVersion && Serving(t) }
	for _, slot := range w.SlotsOf(r.ServiceId) {
		tasks := w.TasksIn(slot.Id)
		i := slices.IndexFunc(tasks, isKept)
		if slot.Version != r.ToVersion || i < 0 {
			continue
		}
		slot = proto.CloneOf(slot)
		slot.Version, slot.RolloutId = tasks[i].Version, tasks[i].RolloutId
		w.put(slotTable, slot)
	}
}
