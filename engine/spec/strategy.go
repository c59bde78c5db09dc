package spec

import (
	"cmp"
	"slices"

	"orch/engine/api"
)

// A spec names Rolling whether its playbook has chosen that strategy or none. Only a chosen one has params, at least
// "{}". The engine runs Automatic for the others, so that the default can change without changing any spec.
const (
	Rolling   = LibraryPrefix + "rollout.star:rolling"
	Automatic = automaticFile + ":automatic"

	automaticFile = LibraryPrefix + "automatic.star"
)

// HasDefaultStrategy reports whether a policy, which may be nil, leaves the choice of a strategy to orch.
func HasDefaultStrategy(p *api.RolloutPolicy) bool {
	strategy := cmp.Or(p.GetStrategy(), Rolling)
	return (strategy == Rolling || strategy == Automatic) && p.GetParamsJson() == ""
}

// HasAutomatic reports whether a bundle, which may be nil, has the strategy Automatic. Those of 0.3.0 and earlier
// don't, so their stacks keep Rolling until they are deployed again.
func HasAutomatic(b *api.Bundle) bool {
	return slices.ContainsFunc(b.GetFiles(), func(f *api.BundleFile) bool { return f.Path == automaticFile })
}

// LetsBatchesGrow reports whether a rollout's policy, which may be nil, leaves the size of its batches to Automatic.
func LetsBatchesGrow(p *api.RolloutPolicy) bool {
	return p.GetStrategy() == Automatic && p.Parallelism == "1" && !p.FixedParallelism
}
