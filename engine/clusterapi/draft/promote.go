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

// Promotion lets a stack take an image from another stack instead of building it again, so that production runs the
// very image that staging has tested. Images match by their source, such as the hash of the build's files. A row here
// is an api.Image. A stack that takes an image gets its own row, whose TakenFrom names the other stack.

// offerImages returns the images of a build's source that a stack may take from the caller's other stacks, sorted by
// platform. If there is another one that it only takes on request, withheld says why.
func offerImages(
	v state.View, caller ca.Identity, req *api.FindImagesRequest, build *spec.Build,
) (offered []*api.Image, withheld string) {
	stack := req.Spec.Name
	isRequested := req.From != "" // with --images-from
	best := map[string]*api.Image{}
	for _, row := range imagesOfOtherStacks(v, caller, req, req.Sources[build.Key]) {
		why := reasonToDoubt(row, stack, build.Spec)
		if why == "" || isRequested {
			// The rows are sorted best first.
			if best[row.Platform] == nil {
				best[row.Platform] = row
			}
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

// imagesOfOtherStacks returns the images of a source in the other stacks that the caller may change, or only in the one
// that the request names. The best tested come first, and among those the latest push.
func imagesOfOtherStacks(v state.View, caller ca.Identity, req *api.FindImagesRequest, source string) []*api.Image {
	if source == "" {
		return nil
	}
	var rows []*api.Image
	ranks := map[*api.Image]int{}
	for _, row := range v.Images() {
		if row.Stack == req.Spec.Name || !slices.Contains(row.Sources, source) {
			continue
		}
		if req.From != "" && row.Stack != req.From {
			continue
		}
		if access.MayChange(v, caller, row.Stack) == nil {
			rows = append(rows, row)
			ranks[row] = testedRank(v, row)
		}
	}
	slices.SortStableFunc(rows, func(a, b *api.Image) int {
		return cmp.Or(ranks[a]-ranks[b], b.PushedAt.AsTime().Compare(a.PushedAt.AsTime()))
	})
	return rows
}

// How well an image is tested in its stack, best first.
const (
	rankStable          = iota // the stack's stable release has it
	rankStableInPreview        // likewise, but the stack has a ttl
	rankWorked                 // an earlier release has succeeded with it
	rankUntried                // no kept release has shown whether it works
	rankRejected               // its release has failed, or was rolled back
)

func testedRank(v state.View, row *api.Image) int {
	stable := v.Release(row.Stack, v.Stack(row.Stack).GetStableRelease()).GetSpec()
	inStable := state.ImageSet{}
	inStable.Add(stable.GetServices()...)
	if inStable[row.Id] {
		if stable.Ttl != nil {
			return rankStableInPreview
		}
		return rankStable
	}
	switch verdictsOf(v, row.Stack)[row.Id] {
	case worked:
		return rankWorked
	case rejected:
		return rankRejected
	}
	return rankUntried
}

// reasonToDoubt returns why an image may not be what a build of its source would give a stack, or "". An image's
// sources are only the word of its pushers, so a preview's operator could otherwise get any program into production.
func reasonToDoubt(row *api.Image, stack string, build *api.BuildSpec) string {
	switch {
	case len(row.Pushers) == 0:
		return "it was pushed before the upgrade, so its pusher is unknown"
	// A pusher's Stacks are the patterns of the stacks that it was limited to.
	case slices.ContainsFunc(row.Pushers, func(p *api.ImagePusher) bool { return !access.Covers(p.Stacks, stack) }):
		return "its pusher may not be allowed to deploy " + stack
	case len(build.Secrets) > 0:
		return "it may have been built with other values of the build's secrets"
	}
	return ""
}

// ownImages returns the images of a stack that a build may reuse without --images-from. It leaves out a doubtful image
// that was taken from another stack, until a release names it. The operator may have taken it for a plan, and then
// discarded that plan.
func ownImages(v state.View, stack string, build *api.BuildSpec) []*api.Image {
	return slices.DeleteFunc(v.ImagesOf(stack), func(row *api.Image) bool {
		return row.TakenFrom != "" && reasonToDoubt(row, stack, build) != "" && !v.NamedImages(stack)[row.Id]
	})
}

// isUntested reports whether an image is new to its stack, and has never been part of a successful release of the stack
// that it was taken from.
func isUntested(v state.View, row *api.Image) bool {
	// There is no original if the image was pushed for this stack, or if the other stack no longer has it.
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
