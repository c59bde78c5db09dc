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
	Release            uint64
}

// Plan returns the loads for the releases in progress, without duplicates. A node gets the images of the changed
// services that it has tasks of, as it may fetch no others.
func Plan(v state.View) (loads []Load) {
	seen := map[Load]bool{}
	for _, r := range v.OpenReleases() {
		if r.Phase != api.PhaseForward {
			continue
		}
		for _, svc := range r.Spec.GetServices() {
			images := spec.StoredImages(svc.Task)
			if len(images) == 0 || !startsTasks(state.Step(r, svc.Name)) {
				continue
			}
			for _, id := range slices.Sorted(maps.Keys(v.LiveByNode(spec.ServiceID(r.Stack, svc.Name)))) {
				n := v.Node(id)
				if !mayGetTasks(n, svc) {
					continue
				}
				for _, image := range images {
					load := Load{Node: id, Stack: r.Stack, Image: image.Id, Release: r.Number}
					if image.Platform == spec.NodePlatform(n) && !seen[load] {
						loads, seen[load] = append(loads, load), true
					}
				}
			}
		}
	}
	return loads
}

// startsTasks reports whether a step has yet to start tasks of a new version.
func startsTasks(step *api.ReleaseStep) bool {
	return (step.GetAction() == api.ActionRollout || step.GetAction() == api.ActionRun) &&
		(step.State == "" || step.State == api.StepBegun)
}

func mayGetTasks(n *api.Node, svc *api.ServiceSpec) bool {
	return n.GetStatus() == api.NodeUp && n.Availability != api.NodeDrain && spec.CanRun(svc, n) &&
		state.AgentSet(n) >= state.TaskNeed(svc.Task, nil, nil).Set
}
