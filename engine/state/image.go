package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// maxImageSources is how many sources the row of an image remembers; the oldest is dropped first.
const maxImageSources = 32

// Images returns the stored images of all stacks, sorted by stack and id.
func (v View) Images() []*api.Image { return list[*api.Image](v, imageTable, "") }

// ImagesOf returns the stored images of a stack, sorted by id.
func (v View) ImagesOf(stack string) []*api.Image {
	return list[*api.Image](v, imageTable, imageID(stack, ""))
}

// Image returns a stored image of a stack, or nil.
func (v View) Image(stack, id string) *api.Image {
	return get[*api.Image](v, imageTable, imageID(stack, id))
}

// NamedImages returns the ids of the stored images that a stack may still start: those of its kept releases, and those
// of the versions that its services keep for their tasks and rollouts.
func (v View) NamedImages(stack string) map[string]bool {
	named := map[string]bool{}
	add := func(t *api.TaskSpec) {
		for _, image := range spec.StoredImages(t) {
			named[image.Id] = true
		}
	}
	for _, r := range v.Releases(stack) {
		for _, svc := range r.GetSpec().GetServices() {
			add(svc.Task)
		}
	}
	for _, svc := range v.ServicesOf(stack) {
		add(svc.GetSpec().GetTask())
		add(svc.GetStableSpec().GetTask())
	}
	for _, version := range list[*api.Version](v, versionTable, stack+"/") {
		add(version.Task)
	}
	return named
}

// checkImages refuses a service of a release that names an image without a row. Drafts check that too, but the row may
// have been removed since.
func (w *writer) checkImages(stack string, s *api.ServiceSpec) error {
	for _, image := range spec.StoredImages(s.Task) {
		if w.Image(stack, image.Id) == nil {
			return refuse(Stale, "stack %q no longer has image %s of service %q: `orch run` pushes it again",
				stack, image.Id, s.Name)
		}
	}
	return nil
}

func (w *writer) putImage(image *api.Image) error {
	if image.GetStack() == "" || image.Id == "" {
		return refuse(Invalid, "an image needs a stack and an id")
	}
	image = proto.CloneOf(image)
	earlier := slices.DeleteFunc(slices.Clone(w.Image(image.Stack, image.Id).GetSources()), func(source string) bool {
		return slices.Contains(image.Sources, source)
	})
	sources := append(earlier, image.Sources...)
	image.Sources, image.PushedAt = sources[max(0, len(sources)-maxImageSources):], w.now
	w.put(imageTable, image)
	return nil
}

func (w *writer) removeImage(m *api.RemoveImage) error {
	image := w.Image(m.GetStack(), m.GetId())
	switch {
	case image == nil:
		return nil
	case !proto.Equal(image.PushedAt, m.PushedAt):
		return refuse(InUse, "image %s of stack %q was just pushed again", m.Id, m.Stack)
	case w.NamedImages(m.Stack)[m.Id]:
		return refuse(InUse, "a release of stack %q uses image %s", m.Stack, m.Id)
	}
	w.delete(imageTable, image)
	return nil
}
