// Package prefetch has nodes load the stored images of a release as soon as it starts, so that its rollouts don't wait
// for one node after the other. It only saves time: a node loads an image that it lacks when a task needs it.
package prefetch

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Load is an image that a node will probably need for a release.
type Load struct {
	Node, Stack, Image string // ids
	Release            uint64 // so that a later release with the same image asks again
}

// Plan returns the loads for the releases in progress, without duplicates. A node gets the images of the changed
// services that it has tasks of, as it may fetch no others.
func Plan(v state.View) (loads []Load) {
	seen := map[Load]bool{}
	for _, r := range v.OpenReleases() {
		if r.Phase != api.PhaseForward {
			continue // it is queued, or being rolled back
		}
		for _, svc := range r.Spec.GetServices() {
			for _, load := range loadsFor(v, r, svc) {
				if !seen[load] {
					seen[load] = true
					loads = append(loads, load)
				}
			}
		}
	}
	return loads
}

// loadsFor returns the loads for one service of a release.
func loadsFor(v state.View, r *api.Release, svc *api.ServiceSpec) (loads []Load) {
	images := spec.StoredImages(svc.Task)
	if len(images) == 0 || !startsTasks(state.Step(r, svc.Name)) {
		return nil
	}
	tasksByNode := v.LiveByNode(spec.ServiceID(r.Stack, svc.Name))
	for _, id := range slices.Sorted(maps.Keys(tasksByNode)) {
		n := v.Node(id)
		if !mayGetTasks(n, svc) {
			continue
		}
		for _, image := range images {
			if image.Platform == spec.NodePlatform(n) {
				loads = append(loads, Load{Node: id, Stack: r.Stack, Image: image.Id, Release: r.Number})
			}
		}
	}
	return loads
}

// startsTasks reports whether a step has yet to start tasks of a new version.
func startsTasks(step *api.ReleaseStep) bool {
	if step.GetAction() != api.ActionRollout && step.GetAction() != api.ActionRun {
		return false
	}
	isPending := step.State == ""
	return isPending || step.State == api.StepBegun
}

// mayGetTasks reports whether a node, which may be nil, could run the new tasks of a service.
func mayGetTasks(n *api.Node, svc *api.ServiceSpec) bool {
	if n.GetStatus() != api.NodeUp || n.Availability == api.NodeDrain {
		return false
	}
	// The second test is whether its agent is new enough for the features that the task uses.
	return spec.CanRun(svc, n) && state.AgentSet(n) >= state.TaskNeed(svc.Task, nil, nil).Set
}
