package draft

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// This file finds out which VOLUMEs an image declares, so that image_volumes.go can give each of them a volume. For a
// built image, the cluster has the config. For any other, a few nodes look at their own copy, which is free. Reading it
// from the registry counts against pull limits, so that is only done if the running task doesn't show the answer.

// declaredPaths returns the VOLUMEs of a task's or a sidecar's image, and whether those are all.
type declaredPaths func(*api.TaskSpec) (paths []string, isKnown bool)

// describeImages finds out which VOLUMEs the images of some services and their sidecars have.
func (b *Builder) describeImages(
	ctx context.Context, v state.View, old *api.StackSpec, d *Draft, services []*api.ServiceSpec,
) declaredPaths {
	byImage := b.askAboutPulledImages(ctx, v, old, d, services)
	return func(task *api.TaskSpec) (paths []string, isKnown bool) {
		if task.Build != nil {
			return d.builtPaths(v, task)
		}
		for _, a := range byImage[task.Image] {
			paths = append(paths, a.image.GetVolumes()...)
		}
		return paths, slices.ContainsFunc(byImage[task.Image], answer.isDescribed)
	}
}

// askAboutPulledImages returns what nodes say about the images of some services that come from registries, by image. It
// warns of a new image whose VOLUMEs no node knows.
func (b *Builder) askAboutPulledImages(
	ctx context.Context, v state.View, old *api.StackSpec, d *Draft, services []*api.ServiceSpec,
) map[string][]answer {
	var tags []*tag
	for _, program := range programsOf(services...) {
		if program.Task.Build == nil {
			tags = addService(tags, d.Release.Stack, program)
		}
	}
	var nodes []*api.Node
	// withDocker may wait for seconds, which a stack without such images shouldn't.
	if len(tags) > 0 {
		nodes = b.withDocker(ctx)
	}
	isRetry := hasStuckRelease(v, d.Release.Stack)
	// An image is new to a program if the mounts of the running task don't show its VOLUMEs. On a retry, all images
	// count as new: the release may be stuck because an agent has refused a task whose VOLUME was missed.
	isNew := func(program *api.ServiceSpec) bool {
		service := serviceOf(program)
		return isRetry || !coversVolumes(taskOf(old, service), taskOf(d.Release.Spec, service), program)
	}
	answers := make([][]answer, len(tags))
	var work sync.WaitGroup
	for i, t := range tags {
		work.Go(func() { answers[i] = b.askForVolumes(ctx, t, nodes, slices.ContainsFunc(t.services, isNew)) })
	}
	work.Wait()
	byImage := map[string][]answer{}
	for i, t := range tags {
		// An image has one tag entry for each of its pull policies.
		byImage[t.image] = append(byImage[t.image], answers[i]...)
		if !t.hasDigest() {
			continue // a tag that couldn't be resolved has a note already
		}
		noNodeKnows := len(answers[i]) > 0 && !slices.ContainsFunc(answers[i], answer.isDescribed)
		if noNodeKnows && slices.ContainsFunc(t.services, isNew) {
			d.warnf("warning: cannot find out which VOLUMEs image %s has (%s). "+
				"If it has a new one, %s won't start until you deploy again.",
				spec.Tag(t.image), describeProblems(answers[i]), t.services[0].Name)
		}
	}
	return byImage
}

// isDescribed reports whether a node knows an image's VOLUMEs. Older agents don't say that, but list them.
func (a answer) isDescribed() bool { return a.image.GetDescribed() || len(a.image.GetVolumes()) > 0 }

// coversVolumes reports whether the mounts of the deployed task old, which may be nil, already cover all VOLUMEs of a
// program of the task next. They do if old has volumes for the same image, and next drops none of its mounts. A dropped
// mount may have hidden a VOLUME, which now needs a volume of its own.
func coversVolumes(old, next *api.TaskSpec, program *api.ServiceSpec) bool {
	isLost := func(m *api.Mount) bool {
		return !slices.ContainsFunc(next.Mounts, func(o *api.Mount) bool { return o.Target == m.Target })
	}
	// KeepImageVolumes means that the task's release has a mount for each VOLUME of its images.
	return old.GetKeepImageVolumes() && slices.Contains(imagesOf(old), program.Task.Image) &&
		!slices.ContainsFunc(old.Mounts, isLost)
}

// askForVolumes asks nodes about an image that a release names. Only if none has it, and it is new to its services, do
// they read it from the registry, which counts as a pull.
func (b *Builder) askForVolumes(ctx context.Context, t *tag, nodes []*api.Node, isNew bool) []answer {
	v := b.View()
	// A caller who may only plan must not make nodes contact a registry of their choice.
	if !mayAskAbout(ctx, v, t) {
		return nil
	}
	login := b.loginFor(ctx, t)
	asked := resolvers(t, login.prefer(withTasksFirst(v, t, nodes)))
	answers := make([]answer, len(asked))
	var work sync.WaitGroup
	for i, n := range asked {
		work.Go(func() {
			answers[i] = b.askNode(ctx, n, &api.ImageQuery{Image: t.image, Describe: true, LocalOnly: true})
		})
	}
	work.Wait()
	// A tag that has no digest by now is a local image, or its registry has just failed to resolve it.
	if !isNew || !t.hasDigest() || t.pull == api.PullNever {
		return answers
	}

	// One node after the other reads the image from the registry, until one succeeds.
	ctx, cancel := context.WithTimeout(ctx, resolveAlwaysTimeout)
	defer cancel()
	for i, n := range asked {
		if ctx.Err() != nil || slices.ContainsFunc(answers, answer.isDescribed) {
			break
		}
		if answers[i].err == nil { // a node that didn't respond above would use up the time of the others
			q := &api.ImageQuery{Image: t.image, Describe: true, Pull: api.PullAlways, Stack: t.stack}
			q.Credential, _ = login.credentialFor(n) // resolving the tag has said why there is none
			answers[i] = b.askNode(ctx, n, q)
		}
	}
	return answers
}

// withTasksFirst returns nodes with those first that have had tasks of a tag's services, and so may have its image.
func withTasksFirst(v state.View, t *tag, nodes []*api.Node) []*api.Node {
	hadTask := map[string]bool{}
	for _, program := range t.services {
		for task := range v.EachTaskOf(spec.ServiceID(t.stack, serviceOf(program))) {
			hadTask[task.NodeId] = true
		}
	}
	return matchingFirst(nodes, func(n *api.Node) bool { return hadTask[n.Id] })
}

// builtPaths returns the VOLUMEs of a task's built images. In a plan, those may not exist yet.
func (d *Draft) builtPaths(v state.View, t *api.TaskSpec) (paths []string, isKnown bool) {
	isKnown = true
	for _, image := range t.Images {
		var stored struct {
			Config struct{ Volumes map[string]any }
		}
		if err := json.Unmarshal(d.imageRow(v, image.Id).GetConfig(), &stored); err != nil {
			isKnown = false // an unbuilt image has no row, and so no config
		}
		paths = append(paths, slices.Sorted(maps.Keys(stored.Config.Volumes))...)
	}
	return paths, isKnown
}
