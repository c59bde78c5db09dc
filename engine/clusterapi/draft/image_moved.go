package draft

import (
	"context"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// movedTags returns notes for a plan about the tags whose services keep their image although the tag has moved, and
// about those that could not be checked.
func (b *Builder) movedTags(ctx context.Context, uses []*imageUse) []*api.ResolvedImage {
	uses = filter(uses, func(use *imageUse) bool { return spec.HasDigest(use.programs[0].Task.Image) })
	if len(uses) == 0 {
		return nil
	}
	nodes := b.awaitDockerNodes(ctx)
	notes := mapInParallel(uses, func(use *imageUse) *api.ResolvedImage {
		return movedTag(b.View(), use, b.askForDigest(ctx, use, nodes, freeOnly))
	})
	return slices.DeleteFunc(notes, func(r *api.ResolvedImage) bool { return r == nil })
}

// movedTag returns the note about a tag whose services keep their image, or nil if it still points to that image.
// Resolved is always the image that is kept. Previous has the same value, and is only set to show that the tag has
// moved.
func movedTag(v state.View, use *imageUse, answers []imageAnswer) *api.ResolvedImage {
	out := &api.ResolvedImage{Image: use.image, Resolved: use.programs[0].Task.Image}
	if i := slices.IndexFunc(answers, imageAnswer.isLocal); i >= 0 {
		out.Previous = out.Resolved
		out.Note = fmt.Sprintf(`image %s: node %s has a local image with this tag, but the stack keeps the one from `+
			`the registry; set pull = "never" to deploy the local one`, use.image, answers[i].node)
		return out
	}
	i := slices.IndexFunc(answers, imageAnswer.isFromRegistry)
	if i < 0 {
		out.Note = fmt.Sprintf("image %s: cannot check whether the tag has moved (%s)",
			use.image, describeProblems(answers))
		return out
	}
	for _, svc := range use.programs {
		if digest := answers[i].image.Digest; svc.Task.Image != use.image+"@"+digest {
			out.Resolved, out.Previous = svc.Task.Image, svc.Task.Image
			out.Note = noteOnMovedTag(v, use, digest, serviceOf(svc))
			return out
		}
	}
	return nil
}

func noteOnMovedTag(v state.View, use *imageUse, digest, service string) string {
	if record := badRecordOf(v, use.stack, use.image, digest); record != "" {
		return fmt.Sprintf("image %s: the stack keeps its image, although the tag has moved to %s, an image that %s",
			use.image, digest, record)
	}
	return fmt.Sprintf("image %s: the tag has moved to %s, but the stack keeps its image; to deploy the new one, add "+
		"--refresh %s", use.image, digest, service)
}
