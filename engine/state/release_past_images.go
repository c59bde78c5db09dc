package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// pastImagesPerTag is how many images of each tag a stack remembers after their releases are deleted.
const pastImagesPerTag = 10

// recordPastImages remembers the images of releases that were just deleted, oldest first. Otherwise a refresh would try
// an image again that was rolled back, as soon as that release is gone.
func (w *writer) recordPastImages(stack string, deleted []*api.Release) {
	st := w.Stack(stack)
	if w.set < KeepsTags || st == nil || len(deleted) == 0 {
		return
	}
	declared := resolvedImages(w.Releases(stack))
	room := map[string]int{} // by tag; one that no kept release has is forgotten
	for _, image := range declared {
		room[spec.WithoutDigest(image)] = pastImagesPerTag
	}
	var past []string
	for _, image := range slices.Backward(slices.Concat(st.PastImages, resolvedImages(deleted))) {
		tag := spec.WithoutDigest(image)
		// An image that a kept release declares is recorded when that release is deleted.
		isKnown := slices.Contains(declared, image) || slices.Contains(past, image)
		if !isKnown && room[tag] > 0 {
			past = append(past, image)
			room[tag]--
		}
	}
	slices.Reverse(past)
	if !slices.Equal(past, st.PastImages) {
		st = proto.CloneOf(st)
		st.PastImages = past
		w.put(stackTable, st)
	}
}

// resolvedImages returns the images of registries that releases declare with a digest, in the order of the releases.
func resolvedImages(releases []*api.Release) (images []string) {
	for _, r := range releases {
		for _, program := range spec.Programs(r.Spec).Services {
			if spec.IsFromRegistry(program.Task) && spec.HasDigest(program.Task.Image) {
				images = append(images, program.Task.Image)
			}
		}
	}
	return images
}
