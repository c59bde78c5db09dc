package draft

import (
	"context"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// LookUpImages finds out whether the nodes or the registries have the images that a stack's services name. It costs no
// pull, unless only Docker can reach a registry.
func (b *Builder) LookUpImages(ctx context.Context, stack *api.StackSpec) []*api.ImageLookup {
	var uses []*imageUse
	for _, program := range spec.Programs(stack).Services {
		if task := program.GetTask(); task.GetRuntime() == api.RuntimeDocker && task.Build == nil {
			uses = addUse(uses, stack.Name, program)
		}
	}
	nodes := b.awaitDockerNodes(ctx)
	return mapInParallel(uses, func(use *imageUse) *api.ImageLookup {
		use.asksAllNodes = use.pull == api.PullNever // any of them may have built it, and no registry is contacted
		return lookupOf(use, b.askForDigest(ctx, use, nodes, mayCostPull))
	})
}

// lookupOf combines the nodes' answers. An image only counts as absent if the registry has said so to all of them.
// Unknown is set if no node could look, and Problem if they have looked and found nothing. With neither, there is
// nothing to report.
func lookupOf(use *imageUse, answers []imageAnswer) *api.ImageLookup {
	out := &api.ImageLookup{Image: use.image}
	hasIt := func(a imageAnswer) bool { return a.isLocal() || a.image.GetDigest() != "" }
	hasDockerResponded := func(a imageAnswer) bool { return a.err == nil && !a.image.Silent }
	switch {
	case slices.ContainsFunc(answers, hasIt), wasNotAsked(answers):
		return out
	case !slices.ContainsFunc(answers, hasDockerResponded):
		out.Unknown = describeProblems(answers)
		return out
	}
	out.Problem = describeProblems(answers)
	out.Absent = !slices.ContainsFunc(answers, func(a imageAnswer) bool { return !a.image.GetAbsent() })
	return out
}
