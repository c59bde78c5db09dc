package draft

import (
	"context"
	"errors"
	"slices"
	"sync"

	"orch/engine/api"
	"orch/engine/spec"
)

// LookUpImages finds out whether the nodes or the registries have the images that a stack's services name. It costs no
// pull, unless only Docker can reach a registry.
func (b *Builder) LookUpImages(ctx context.Context, stack *api.StackSpec) []*api.ImageLookup {
	var tags []*tag
	for _, program := range spec.Programs(stack).Services {
		if t := program.GetTask(); t.GetRuntime() == api.RuntimeDocker && t.Build == nil {
			tags = addService(tags, stack.Name, program)
		}
	}
	nodes, all := b.withDocker(ctx), make([]*api.ImageLookup, len(tags))
	var work sync.WaitGroup
	for i, t := range tags {
		work.Go(func() { all[i] = lookupOf(t, b.askAbout(ctx, t, nodes, false)) })
	}
	work.Wait()
	return all
}

func lookupOf(t *tag, answers []answer) *api.ImageLookup {
	out := &api.ImageLookup{Image: t.image}
	hasIt := func(a answer) bool { return a.isLocal() || a.image.GetDigest() != "" }
	isAnswer := func(a answer) bool { return a.err == nil && !a.image.Silent }
	switch {
	case slices.ContainsFunc(answers, hasIt), len(answers) > 0 && errors.Is(answers[0].err, errUnknownRegistry):
		return out
	case !slices.ContainsFunc(answers, isAnswer):
		out.Unknown = problems(answers)
		return out
	}
	out.Problem = problems(answers)
	out.Absent = !slices.ContainsFunc(answers, func(a answer) bool { return !a.image.GetAbsent() })
	return out
}
