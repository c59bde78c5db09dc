package operation

import (
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Which releases an operation can run beside. For example, a canary of web may wait for days, and the database can move
// meanwhile. The release may be promoted or aborted at any time, so all of its steps count, whether they are pending or
// done, and so do both the old and the new declaration of their services.

// isAffectedBy reports whether a release in progress, or its rollback, may change the tasks or the data of a group.
func (g group) isAffectedBy(v state.View, r *api.Release) bool {
	if r.Phase == api.PhaseQueued {
		return true // its steps depend on how the release before it ends
	}
	if state.TakesDataBack(r) {
		return true // it also restarts tasks whose services have no step
	}
	stable := v.Release(r.Stack, v.Stack(r.Stack).GetStableRelease())
	for _, step := range r.Steps {
		if g.hasService(step.Service) {
			return true
		}
		svc := v.Service(spec.ServiceID(r.Stack, step.Service))
		declarations := []*api.ServiceSpec{
			spec.Find(r.Spec.GetServices(), step.Service),
			spec.Find(stable.GetSpec().GetServices(), step.Service),
			svc.GetStableSpec(),
		}
		if slices.ContainsFunc(declarations, g.isTouchedBy) {
			return true
		}
	}
	return false
}

// hasPlacedTasks reports whether a live task with a node is in one of a group's slots, or mounts one of its rows.
func (g group) hasPlacedTasks(v state.View) bool {
	for _, slot := range g.slots() {
		if slices.ContainsFunc(v.TasksIn(slot), isLiveOnNode) {
			return true
		}
	}
	// A release may have taken a volume out of a slot whose old task still runs on it. No operation would stop that.
	for _, row := range g.rows {
		isRow := func(d spec.Data) bool { return d.Name == row.Name() }
		for _, t := range v.TasksOn(row.NodeId) {
			isOfStack := v.Service(t.ServiceId).GetStack() == row.Stack()
			if isOfStack && state.Live(t) && slices.ContainsFunc(v.TaskData(t), isRow) {
				return true
			}
		}
	}
	return false
}

// hasService reports whether a slot of the service with this name takes part.
func (g group) hasService(name string) bool {
	return slices.ContainsFunc(g.slots(), func(slot string) bool { return g.users[slot].svc.Name == name })
}

// isTouchedBy reports whether a service, which may be nil, runs near a group, or mounts or snapshots its data.
func (g group) isTouchedBy(s *api.ServiceSpec) bool {
	if g.hasService(s.GetPlacement().GetNear()) {
		return true
	}
	for _, row := range g.rows {
		if state.IsNamed(row, s.GetUpdate().GetSnapshot()) {
			return true
		}
		if slices.ContainsFunc(s.GetTask().GetMounts(), func(m *api.Mount) bool { return mayMount(m, row) }) {
			return true
		}
	}
	return false
}

// mayMount reports whether a mount has the data of a row in any of its service's slots.
func mayMount(m *api.Mount, row *api.Volume) bool {
	if row.Kind != api.VolumeFolder {
		return m.Type == api.MountVolume && state.IsNamed(row, []string{m.Source})
	}
	// A path with placeholders is assumed to match.
	return m.Type == api.MountBind && (api.PerTask(m.Source) || spec.Overlap(path.Clean(m.Source), row.Name()))
}

// runningReleaseJob returns the task of a job that a release or a rollout of a stack has started, or nil.
func runningReleaseJob(v state.View, stack string) *api.Task {
	for _, t := range runningJobs(v, stack) {
		trigger := v.Service(t.ServiceId).GetRun().GetTrigger()
		if trigger == api.TriggerRelease || trigger == api.TriggerRollout {
			return t
		}
	}
	return nil
}
