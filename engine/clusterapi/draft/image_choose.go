package draft

import (
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// chooseDigest combines the nodes' answers about a tag. previous is its image in the previous release, or "". The first
// case that applies counts:
//  1. A node has a local image, which is in no registry. It has no digest, so the tag stays as it is.
//  2. The registry has named a digest.
//  3. The registry has failed, and chooseWithoutRegistry falls back to a digest that is known already.
func chooseDigest(use *imageUse, previous string, answers []imageAnswer) (*api.ResolvedImage, error) {
	out := &api.ResolvedImage{Image: use.image, Resolved: use.image}
	hadDigest := spec.HasDigest(previous)
	if slices.ContainsFunc(answers, imageAnswer.isLocal) {
		if use.isRefreshed {
			out.Note = fmt.Sprintf("image %s: nodes have a local image with this tag, so --refresh can't update it; "+
				"replace it there, and run `orch service restart %s/%s`. No rollback can undo that, so it is safer to "+
				"deploy the new image under another tag",
				use.image, use.stack, serviceOf(use.programs[0]))
		}
		return out, nil
	}
	if i := slices.IndexFunc(answers, imageAnswer.isFromRegistry); i >= 0 {
		out.Resolved = use.image + "@" + answers[i].image.Digest
		if hadDigest && previous != out.Resolved {
			out.Previous = previous
		}
		return out, nil
	}
	return chooseWithoutRegistry(use, previous, answers)
}

// chooseWithoutRegistry falls back to the digest of the previous release, or else to the digest of a node's own image.
// It returns an error instead with --refresh or the pull policy "always", or if a busy registry leaves no digest.
func chooseWithoutRegistry(use *imageUse, previous string, answers []imageAnswer) (*api.ResolvedImage, error) {
	out := &api.ResolvedImage{Image: use.image, Resolved: use.image}
	hadDigest := spec.HasDigest(previous)
	failure := fmt.Sprintf("cannot resolve image %s (%s)", use.image, describeProblems(answers))
	cached := slices.IndexFunc(answers, func(a imageAnswer) bool { return a.image.GetDigest() != "" })
	// pull = "always" must not deploy an image that may be stale. But while no node is up to ask, a service without a
	// digest can keep the tag, which its tasks pull when they start.
	canLeaveItToTasks := len(answers) == 0 && !hadDigest
	switch {
	case wasNotAsked(answers):
		// Only the plan of a caller who may not deploy gets here. It shows the plain tag, and is never committed.
		out.Note = failure
		return out, nil
	case use.isRefreshed:
		return nil, errors.New(failure + ". Nothing was changed, because --refresh needs the registry: try again later")
	case use.pull == api.PullAlways && !canLeaveItToTasks:
		advice := "try again later"
		if hadDigest || cached >= 0 {
			advice += `, or set pull = "missing" to use the image that the cluster has`
		}
		return nil, fmt.Errorf(`%s. Nothing was changed, because service %s has pull = "always": %s`,
			failure, use.programs[0].Name, advice)
	case hadDigest:
		out.Resolved = previous
		out.Note = failure + ": the image of the previous release is kept"
	case cached >= 0:
		out.Resolved = use.image + "@" + answers[cached].image.Digest
		out.Note = fmt.Sprintf("%s: the image that node %s has is used, but nodes without it have to pull it",
			failure, answers[cached].node)
	case slices.ContainsFunc(answers, imageAnswer.isBusy):
		// A pull may succeed a moment later. The image would then run without a digest, and never get a patch.
		return nil, errors.New(failure + ". Nothing was changed: try again later")
	default:
		out.Note = failure + ": each node uses the image that it has, or pulls it; " +
			"`orch service restart` resolves it again"
	}
	return out, nil
}
