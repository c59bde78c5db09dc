package draft

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sync"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// declaredPaths returns the VOLUMEs of a task's or a sidecar's image, and whether those are all.
type declaredPaths func(*api.TaskSpec) (paths []string, isKnown bool)

// describeImages finds out which VOLUMEs the images of some services and their sidecars have.
func (b *Builder) describeImages(
	ctx context.Context, v state.View, old *api.StackSpec, d *Draft, services []*api.ServiceSpec,
) declaredPaths {
	var tags []*tag
	for _, program := range programsOf(services...) {
		if program.Task.Build == nil {
			tags = addService(tags, d.Release.Stack, program)
		}
	}
	var nodes []*api.Node
	if len(tags) > 0 {
		nodes = b.withDocker(ctx)
	}
	retry := stuck(v, d.Release.Stack)
	isNew := func(program *api.ServiceSpec) bool {
		return retry || !isDescribedBy(taskOf(old, hostOf(program)), taskOf(d.Release.Spec, hostOf(program)), program)
	}
	answers := make([][]answer, len(tags))
	var work sync.WaitGroup
	for i, t := range tags {
		work.Go(func() { answers[i] = b.askForVolumes(ctx, t, nodes, slices.ContainsFunc(t.services, isNew)) })
	}
	work.Wait()
	byImage := map[string][]answer{}
	for i, t := range tags {
		byImage[t.image] = append(byImage[t.image], answers[i]...)
		// A tag that couldn't be resolved has a note already.
		if t.image != spec.Tag(t.image) && len(answers[i]) > 0 && slices.ContainsFunc(t.services, isNew) &&
			!slices.ContainsFunc(answers[i], answer.isDescribed) {
			d.Warnings = append(d.Warnings, fmt.Sprintf("warning: cannot find out which VOLUMEs image %s has (%s). "+
				"If it has a new one, %s won't start until you deploy again.",
				spec.Tag(t.image), problems(answers[i]), t.services[0].Name))
		}
	}
	return func(t *api.TaskSpec) (paths []string, isKnown bool) {
		if t.Build != nil {
			return d.builtPaths(v, t)
		}
		for _, a := range byImage[t.Image] {
			paths, isKnown = append(paths, a.image.GetVolumes()...), isKnown || a.isDescribed()
		}
		return paths, isKnown
	}
}

// isDescribed reports whether a node knows an image's VOLUMEs. Older agents don't say that, but list them.
func (a answer) isDescribed() bool { return a.image.GetDescribed() || len(a.image.GetVolumes()) > 0 }

// isDescribedBy reports whether the deployed task was, which may be nil, shows all VOLUMEs that one of the programs of
// its successor needs: it has the same image, and loses no mount that may have covered one.
func isDescribedBy(was, next *api.TaskSpec, program *api.ServiceSpec) bool {
	isLost := func(m *api.Mount) bool {
		return !slices.ContainsFunc(next.Mounts, func(o *api.Mount) bool { return o.Target == m.Target })
	}
	return was.GetKeepImageVolumes() && slices.Contains(imagesOf(was), program.Task.Image) &&
		!slices.ContainsFunc(was.Mounts, isLost)
}

// askForVolumes asks nodes about an image that a release names. Only if none has it, and it is new to its services, do
// they read it from the registry, which counts as a pull.
func (b *Builder) askForVolumes(ctx context.Context, t *tag, nodes []*api.Node, isNew bool) []answer {
	v := b.View()
	if !mayAskAbout(ctx, v, t) {
		return nil
	}
	login := b.loginFor(ctx, t)
	fit := resolvers(t, login.prefer(withTasksFirst(v, t, nodes)))
	answers := make([]answer, len(fit))
	var work sync.WaitGroup
	for i, n := range fit {
		work.Go(func() {
			answers[i] = b.askNode(ctx, n, &api.ImageQuery{Image: t.image, Describe: true, LocalOnly: true})
		})
	}
	work.Wait()
	if !isNew || t.image == spec.Tag(t.image) || t.pull == api.PullNever {
		return answers
	}
	ctx, cancel := context.WithTimeout(ctx, resolveAlwaysTimeout)
	defer cancel()
	for i, n := range fit {
		if ctx.Err() != nil || slices.ContainsFunc(answers, answer.isDescribed) {
			break
		}
		if answers[i].err == nil { // otherwise it would use up the time of the others
			q := &api.ImageQuery{Image: t.image, Describe: true, Pull: api.PullAlways, Stack: t.stack}
			q.Credential, _ = login.credentialFor(n) // resolving the tag has said why there is none
			answers[i] = b.askNode(ctx, n, q)
		}
	}
	return answers
}

// withTasksFirst returns nodes with those first that have had tasks of a tag's services, and so may have its image.
func withTasksFirst(v state.View, t *tag, nodes []*api.Node) []*api.Node {
	has := map[string]bool{}
	for _, program := range t.services {
		for task := range v.EachTaskOf(spec.ServiceID(t.stack, hostOf(program))) {
			has[task.NodeId] = true
		}
	}
	with := slices.DeleteFunc(slices.Clone(nodes), func(n *api.Node) bool { return !has[n.Id] })
	return append(with, slices.DeleteFunc(slices.Clone(nodes), func(n *api.Node) bool { return has[n.Id] })...)
}

// builtPaths returns the VOLUMEs of a task's built images. In a plan, those may not exist yet.
func (d *Draft) builtPaths(v state.View, t *api.TaskSpec) (paths []string, isKnown bool) {
	isKnown = true
	for _, image := range t.Images {
		var stored struct {
			Config struct{ Volumes map[string]any }
		}
		isKnown = json.Unmarshal(d.imageRow(v, image.Id).GetConfig(), &stored) == nil && isKnown
		paths = append(paths, slices.Sorted(maps.Keys(stored.Config.Volumes))...)
	}
	return paths, isKnown
}
