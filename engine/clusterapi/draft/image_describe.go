package draft

import (
	"context"
	"encoding/json"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// This file finds out which VOLUMEs an image declares, so that image_volumes.go can give each of them a volume. For a
// built image, the cluster has the config. For any other, a few nodes look at their own copy, which is free. Reading it
// from the registry counts against pull limits, so that is only done if the running task doesn't show the answer.

// imagePaths is what is known about the VOLUMEs of an image.
type imagePaths struct {
	paths      []string
	isComplete bool // otherwise, the image may have more
}

// findImagePaths returns the VOLUMEs of some services and their sidecars, by the name of the program.
func (b *Builder) findImagePaths(
	ctx context.Context, v state.View, old *api.StackSpec, d *Draft, services []*api.ServiceSpec,
) map[string]imagePaths {
	byProgram := map[string]imagePaths{}
	var pulled []*imageUse
	for _, program := range programsOf(services...) {
		if program.Task.Build != nil {
			byProgram[program.Name] = d.builtPaths(v, program.Task)
		} else {
			pulled = addUse(pulled, d.Release.Stack, program)
		}
	}
	if len(pulled) == 0 || b.Nodes == nil {
		return byProgram
	}

	nodes := b.nodesToDescribe(ctx, services)
	needsRegistry := imagesNeedingRegistry(v, old, d.Release.Spec, pulled)
	answers := mapInParallel(pulled, func(use *imageUse) []imageAnswer {
		return b.askForVolumes(ctx, use, nodes, needsRegistry[use])
	})
	byImage := map[string][]imageAnswer{} // programs with different pull policies may name the same image
	for i, use := range pulled {
		byImage[use.image] = append(byImage[use.image], answers[i]...)
		wasAsked := len(answers[i]) > 0 // not if no suitable node is up, or the caller may not contact the registry
		areVolumesUnknown := wasAsked && needsRegistry[use] && !pathsIn(answers[i]).isComplete
		// An agent refuses a task with a VOLUME that its release has missed, but only if the task keeps such volumes.
		keepsVolumes := taskOf(d.Release.Spec, serviceOf(use.programs[0])).KeepImageVolumes
		if areVolumesUnknown && keepsVolumes {
			d.warnf("warning: cannot find out which VOLUMEs image %s has (%s). "+
				"If it has a new one, %s won't start until you deploy again.",
				spec.WithoutDigest(use.image), describeProblems(answers[i]), use.programs[0].Name)
		}
	}
	for _, use := range pulled {
		for _, program := range use.programs {
			byProgram[program.Name] = pathsIn(byImage[use.image])
		}
	}
	return byProgram
}

// nodesToDescribe returns the nodes that can describe images. It only waits for one if an agent would refuse a task
// whose VOLUMEs were missed.
func (b *Builder) nodesToDescribe(ctx context.Context, services []*api.ServiceSpec) []*api.Node {
	b.awaitFirstReport(ctx)
	isKept := func(svc *api.ServiceSpec) bool { return svc.Task.KeepImageVolumes }
	if !slices.ContainsFunc(services, isKept) && !slices.ContainsFunc(b.View().Nodes(), canUseDocker) {
		return nil
	}
	return b.awaitDockerNodes(ctx)
}

// imagesNeedingRegistry returns the images whose VOLUMEs have to come from the registry if no node has a copy.
func imagesNeedingRegistry(v state.View, old, next *api.StackSpec, uses []*imageUse) map[*imageUse]bool {
	// The release may be stuck because an agent has refused a task, one of whose VOLUMEs was missed.
	isRetry := hasStuckRelease(v, next.Name)
	needs := map[*imageUse]bool{}
	for _, use := range uses {
		if !spec.HasDigest(use.image) {
			continue // it is a local image, or the registry has failed to resolve its tag
		}
		needs[use] = isRetry || slices.ContainsFunc(use.programs, func(program *api.ServiceSpec) bool {
			service := serviceOf(program)
			return mayNeedNewVolume(taskOf(old, service), taskOf(next, service), use.image)
		})
	}
	return needs
}

// mayNeedNewVolume reports whether an image of the task next may have a VOLUME that the mounts of the running task,
// which may be nil, don't show.
func mayNeedNewVolume(running, next *api.TaskSpec, image string) bool {
	hasMountForEachVolume := running.GetKeepImageVolumes() && slices.Contains(imagesOf(running), image)
	if !hasMountForEachVolume {
		return true
	}
	// A mount that next drops may have been at a VOLUME, which now needs a volume of its own.
	return slices.ContainsFunc(running.Mounts, func(m *api.Mount) bool {
		return !slices.ContainsFunc(next.Mounts, func(other *api.Mount) bool { return other.Target == m.Target })
	})
}

// askForVolumes asks a few nodes to describe their own copy of an image, and then to read it from the registry if that
// is needed.
func (b *Builder) askForVolumes(
	ctx context.Context, use *imageUse, nodes []*api.Node, needsRegistry bool,
) []imageAnswer {
	v := b.View()
	if !mayAskAbout(ctx, v, use) {
		return nil
	}
	login := b.loginFor(ctx, use)
	nodes = nodesToAsk(use, login.sortNodes(withTasksFirst(v, use, nodes)))
	answers := mapInParallel(nodes, func(n *api.Node) imageAnswer {
		return b.askNode(ctx, n, &api.ImageQuery{Image: use.image, Describe: true, LocalOnly: true})
	})
	if !needsRegistry || use.pull == api.PullNever {
		return answers
	}

	// Each attempt counts as a pull, so one node tries after the other.
	ctx, cancel := context.WithTimeout(ctx, resolveAlwaysTimeout)
	defer cancel()
	for i, n := range nodes {
		if ctx.Err() != nil || pathsIn(answers).isComplete {
			break
		}
		if answers[i].err != nil {
			continue // a node that didn't respond above would use up the time of the others
		}
		query := &api.ImageQuery{Image: use.image, Describe: true, Pull: api.PullAlways, Stack: use.stack}
		query.Credential, _ = login.credentialFor(n) // resolving the tag has said why there is none
		answers[i] = b.askNode(ctx, n, query)
	}
	return answers
}

// pathsIn combines the nodes' answers about one image.
func pathsIn(answers []imageAnswer) (found imagePaths) {
	for _, a := range answers {
		// Older agents don't set Described, but list the VOLUMEs.
		if a.image.GetDescribed() || len(a.image.GetVolumes()) > 0 {
			found.paths = append(found.paths, a.image.Volumes...)
			found.isComplete = true
		}
	}
	return found
}

// withTasksFirst returns nodes with those first that have run the programs of an image, and so may have it.
func withTasksFirst(v state.View, use *imageUse, nodes []*api.Node) []*api.Node {
	hadTask := map[string]bool{}
	for _, program := range use.programs {
		for task := range v.EachTaskOf(spec.ServiceID(use.stack, serviceOf(program))) {
			hadTask[task.NodeId] = true
		}
	}
	return matchingFirst(nodes, func(n *api.Node) bool { return hadTask[n.Id] })
}

// builtPaths returns the VOLUMEs of a task's built images. In a plan, those may not exist yet.
func (d *Draft) builtPaths(v state.View, task *api.TaskSpec) imagePaths {
	found := imagePaths{isComplete: true}
	for _, image := range task.Images {
		var stored struct {
			Config struct{ Volumes map[string]any }
		}
		if err := json.Unmarshal(d.imageRow(v, image.Id).GetConfig(), &stored); err != nil {
			found.isComplete = false // an unbuilt image has no row, and so no config
		}
		found.paths = append(found.paths, slices.Sorted(maps.Keys(stored.Config.Volumes))...)
	}
	return found
}
