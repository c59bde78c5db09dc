package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// provesImages is the command set since which proveImagesFirst applies.
const provesImages = 12

// proveImagesFirst puts the rollouts that stop first after those that get the same new image and start first. If the
// image is broken, the release then fails before it takes a service down. Dependencies take precedence.
//
// For example, web and worker share an image, and only worker stops its old task first. So worker waits for web.
func (w *writer) proveImagesFirst(r *api.Release) {
	stopFirst, startFirst := w.rolloutsOfNewImages(r)
	if len(stopFirst) == 0 || len(startFirst) == 0 {
		return
	}
	followers := map[string][]string{} // by the service that they wait for
	for _, s := range r.Spec.Services {
		// A rollout only ends once its `before` and `after` jobs have run, so it also waits for what those depend on.
		for _, awaited := range slices.Concat(spec.Needs(s), s.Update.GetBefore(), s.Update.GetAfter()) {
			followers[awaited] = append(followers[awaited], s.Name)
		}
	}
	for _, step := range stopFirst {
		waitsForStep := reachableFrom(step.Service, followers)
		image := spec.Find(r.Spec.Services, step.Service).Task.Image
		for _, name := range startFirst[image] {
			if waitsForStep[name] {
				continue // the two would wait for each other
			}
			step.After = append(step.After, name)
			followers[name] = append(followers[name], step.Service) // later steps must not close a cycle either
		}
		slices.Sort(step.After)
		step.After = slices.Compact(step.After)
	}
}

// rolloutsOfNewImages returns the steps that stop first and can wait for their image to be proven, and by image, the
// names of the services that start first and so can prove it. Rollbacks are in neither.
func (v View) rolloutsOfNewImages(r *api.Release) (stopFirst []*api.ReleaseStep, startFirst map[string][]string) {
	startFirst = map[string][]string{}
	for _, step := range r.Steps {
		if step.Action != api.ActionRollout || isRollbackOf(r, step.Service) {
			continue
		}
		s := spec.Find(r.Spec.Services, step.Service)
		image := s.GetTask().GetImage()
		if image == "" {
			continue
		}
		old := v.Service(spec.ServiceID(r.Stack, step.Service))
		if canProveImage(old, s) {
			startFirst[image] = append(startFirst[image], s.Name)
		} else if shouldAwaitProof(old, s) {
			stopFirst = append(stopFirst, step)
		}
	}
	return stopFirst, startFirst
}

// canProveImage reports whether a rollout tries an image without taking its service down. Only the stable image is
// known to work, since old.Spec may come from a superseded release.
func canProveImage(old *api.Service, next *api.ServiceSpec) bool {
	return next.Update.GetOrder() != api.OrderStopFirst && next.Task.Image != old.StableSpec.GetTask().GetImage()
}

// shouldAwaitProof reports whether a rollout takes its service down for another image, and is able to wait.
func shouldAwaitProof(old *api.Service, next *api.ServiceSpec) bool {
	if next.Update.GetOrder() != api.OrderStopFirst || next.Task.Image == old.Spec.GetTask().GetImage() {
		return false // it stays up, or has the image already, so waiting would protect nothing
	}
	// The others may need its migration, or a port that it gives up.
	keepsPorts := slices.EqualFunc(old.Spec.GetTask().GetHostPorts(), next.Task.HostPorts, samePort)
	return len(next.Update.Before) == 0 && keepsPorts
}

func samePort(a, b *api.HostPort) bool { return a.Port == b.Port }

// reachableFrom returns start and all names that the edges of a graph lead to from there.
func reachableFrom(start string, edges map[string][]string) map[string]bool {
	reached := map[string]bool{}
	queue := []string{start}
	for len(queue) > 0 {
		name := queue[0]
		queue = queue[1:]
		if !reached[name] {
			reached[name] = true
			queue = append(queue, edges[name]...)
		}
	}
	return reached
}
