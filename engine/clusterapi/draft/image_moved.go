package draft

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"orch/engine/api"
)

// movedTags returns notes for a plan about the tags whose services keep their image although the tag has moved, and
// about those that could not be checked.
func (b *Builder) movedTags(ctx context.Context, tags []*tag) []*api.ResolvedImage {
	// t.image is the plain tag, and reuseDigests has given the services their running image, usually with a digest.
	keepsDigest := func(t *tag) bool { return t.services[0].Task.Image != t.image }
	tags = filter(tags, keepsDigest)
	if len(tags) == 0 { // none has a digest to compare
		return nil
	}
	nodes := b.withDocker(ctx)
	notes := make([]*api.ResolvedImage, len(tags))
	var work sync.WaitGroup
	for i, t := range tags {
		work.Go(func() { notes[i] = movedTag(t, b.askAbout(ctx, t, nodes, freeOnly)) })
	}
	work.Wait()
	return slices.DeleteFunc(notes, func(r *api.ResolvedImage) bool { return r == nil })
}

// movedTag returns the note about a tag whose services keep their image, or nil if it still points to that image.
// Resolved is always the image that is kept. Previous has the same value, and is only set to show that the tag has
// moved.
func movedTag(t *tag, answers []answer) *api.ResolvedImage {
	out := &api.ResolvedImage{Image: t.image, Resolved: t.services[0].Task.Image}
	if i := slices.IndexFunc(answers, answer.isLocal); i >= 0 {
		out.Previous = out.Resolved
		out.Note = fmt.Sprintf(`image %s: node %s has a local image with this tag, but the stack keeps the one from `+
			`the registry; set pull = "never" to deploy the local one`, t.image, answers[i].node)
		return out
	}
	i := slices.IndexFunc(answers, answer.isFromRegistry)
	if i < 0 {
		out.Note = fmt.Sprintf("image %s: cannot check whether the tag has moved (%s)",
			t.image, describeProblems(answers))
		return out
	}
	for _, svc := range t.services {
		if digest := answers[i].image.Digest; svc.Task.Image != t.image+"@"+digest {
			out.Resolved, out.Previous = svc.Task.Image, svc.Task.Image
			out.Note = fmt.Sprintf(`image %s: the tag has moved to %s, but the stack keeps its image; to deploy the `+
				`new one, add --refresh %s, or set pull = "always"`, t.image, digest, serviceOf(svc))
			return out
		}
	}
	return nil
}
