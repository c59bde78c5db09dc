package draft

import (
	"context"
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
	nodes := b.withDocker(ctx)
	all := make([]*api.ImageLookup, len(tags))
	var work sync.WaitGroup
	for i, t := range tags {
		work.Go(func() { all[i] = lookupOf(t, b.askAbout(ctx, t, nodes, mayCostPull)) })
	}
	work.Wait()
	return all
}

// lookupOf combines the nodes' answers. An image only counts as absent if the registry has said so to all of them.
// Unknown is set if no node could look, and Problem if they have looked and found nothing. With neither, there is
// nothing to report.
func lookupOf(t *tag, answers []answer) *api.ImageLookup {
	out := &api.ImageLookup{Image: t.image}
	hasIt := func(a answer) bool { return a.isLocal() || a.image.GetDigest() != "" }
	isConclusive := func(a answer) bool { return a.err == nil && !a.image.Silent } // the node and its Docker responded
	switch {
	case slices.ContainsFunc(answers, hasIt), wasNotAsked(answers):
		return out
	case !slices.ContainsFunc(answers, isConclusive):
		out.Unknown = describeProblems(answers)
		return out
	}
	out.Problem = describeProblems(answers)
	out.Absent = !slices.ContainsFunc(answers, func(a answer) bool { return !a.image.GetAbsent() })
	return out
}
