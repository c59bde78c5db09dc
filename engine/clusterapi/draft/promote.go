package draft

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// offer returns the images of a build's source that a stack may take from the caller's other stacks, sorted by
// platform. If there is another one that it only takes on request, withheld says why.
func offer(
	v state.View, by ca.Identity, req *api.FindImagesRequest, build *spec.Build,
) (offered []*api.Image, withheld string) {
	stack, source := req.Spec.Name, req.Sources[build.Key]
	rows := slices.DeleteFunc(v.Images(), func(row *api.Image) bool {
		return source == "" || !slices.Contains(row.Sources, source) || row.Stack == stack ||
			req.From != "" && row.Stack != req.From || access.MayChange(v, by, row.Stack) != nil
	})
	ranks := map[*api.Image]int{}
	for _, row := range rows {
		ranks[row] = testedRank(v, row)
	}
	slices.SortStableFunc(rows, func(a, b *api.Image) int {
		return cmp.Or(ranks[a]-ranks[b], b.PushedAt.AsTime().Compare(a.PushedAt.AsTime()))
	})
	best := map[string]*api.Image{}
	for _, row := range rows {
		if why := doubt(row, stack, build.Spec); why == "" || req.From != "" {
			best[row.Platform] = cmp.Or(best[row.Platform], row)
		} else if withheld == "" {
			withheld = fmt.Sprintf("Stack %s has an image of the same source as %s, but %s; --images-from %[1]s takes "+
				"it anyway.", row.Stack, spec.BuildName(build.Spec), why)
		}
	}
	for _, platform := range slices.Sorted(maps.Keys(best)) {
		offered = append(offered, best[platform])
	}
	return offered, withheld
}

// testedRank is lowest for an image of a stack's stable release, and then for one of a preview's. Others go by their
// verdict.
func testedRank(v state.View, row *api.Image) int {
	stable, images := v.Release(row.Stack, v.Stack(row.Stack).GetStableRelease()).GetSpec(), state.ImageSet{}
	switch images.Add(stable.GetServices()...); {
	case images[row.Id] && stable.Ttl == nil:
		return 0
	case images[row.Id]:
		return 1
	}
	return 2 + slices.Index([]verdict{worked, untried, rejected}, verdictsOf(v, row.Stack)[row.Id])
}

// doubt returns why an image may not be what a build of its source would give a stack, or "". An image's sources are
// only the word of its pushers, so a preview's operator could otherwise get any program into production.
func doubt(row *api.Image, stack string, build *api.BuildSpec) string {
	switch {
	case len(row.Pushers) == 0:
		return "it was pushed before the upgrade, so its pusher is unknown"
	case slices.ContainsFunc(row.Pushers, func(p *api.ImagePusher) bool { return !access.Covers(p.Stacks, stack) }):
		return "its pusher may not be allowed to deploy " + stack
	case len(build.Secrets) > 0:
		return "it may have been built with other values of the build's secrets"
	}
	return ""
}

// ownImages returns the rows that a stack may use for a build unasked. One that it could only take on request counts
// once a release names it: the request may have been for a plan that was discarded.
func ownImages(v state.View, stack string, build *api.BuildSpec) []*api.Image {
	return slices.DeleteFunc(v.ImagesOf(stack), func(row *api.Image) bool {
		return row.TakenFrom != "" && doubt(row, stack, build) != "" && !v.NamedImages(stack)[row.Id]
	})
}

// isUntested reports whether an image is new to its stack, and has never been part of a successful release of the stack
// that it was taken from.
func isUntested(v state.View, row *api.Image) bool {
	if v.Image(row.TakenFrom, row.Id) == nil || v.NamedImages(row.Stack)[row.Id] {
		return false
	}
	tested := state.ImageSet{}
	for _, r := range v.Releases(row.TakenFrom) {
		if r.Outcome == api.OutcomeSucceeded {
			tested.Add(r.GetSpec().GetServices()...)
		}
	}
	return !tested[row.Id]
}
