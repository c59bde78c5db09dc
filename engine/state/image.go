package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// The images that are pushed to the cluster's own store. Each stack has its own row for an image, and package
// engine/image has the layers. A source says what an image was made from, such as the hash of a build's files. A pusher
// is the set of stacks that the operator who pushed it was allowed to change, which says how far those sources can be
// trusted.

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

// ImageSet holds ids of stored images.
type ImageSet map[string]bool

func (s ImageSet) addTask(t *api.TaskSpec) {
	for _, image := range spec.StoredImages(t) {
		s[image.Id] = true
	}
}

// Add adds the images of services, which may be nil.
func (s ImageSet) Add(services ...*api.ServiceSpec) {
	for _, svc := range services {
		s.addTask(svc.GetTask())
	}
}

// NamedImages returns the stored images of a stack's kept releases and of the versions that its services keep
// for their tasks and rollouts.
func (v View) NamedImages(stack string) ImageSet {
	named := ImageSet{}
	for _, r := range v.Releases(stack) {
		named.Add(r.GetSpec().GetServices()...)
	}
	for _, svc := range v.ServicesOf(stack) {
		named.Add(svc.Spec, svc.StableSpec)
	}
	for _, version := range list[*api.Version](v, versionTable, stack+"/") {
		named.addTask(version.Task)
	}
	return named
}

// UsedImages returns the NamedImages that a stack runs, or may start without a new release.
func (v View) UsedImages(stack string) ImageSet {
	used := ImageSet{}
	stable := v.Stack(stack).GetStableRelease()
	for _, r := range v.Releases(stack) {
		if r.Outcome == "" || r.Number == stable {
			used.Add(r.GetSpec().GetServices()...)
		}
	}
	addsImage := func(t *api.TaskSpec) bool {
		return slices.ContainsFunc(spec.StoredImages(t), func(image *api.PlatformImage) bool { return !used[image.Id] })
	}
	for _, svc := range v.ServicesOf(stack) {
		used.Add(svc.Spec, svc.StableSpec)
		if !v.hasVersion(svc.Id, addsImage) {
			continue // there is no need to read its slots and tasks
		}
		for hash := range v.runnableVersions(svc) {
			used.addTask(v.Version(svc.Id, hash).GetTask())
		}
	}
	return used
}

// runnableVersions returns the versions of a service's slots and live tasks, and those that its rollout may yet start.
func (v View) runnableVersions(svc *api.Service) map[string]bool {
	versions := map[string]bool{}
	if r := v.Rollout(svc.RolloutId); r != nil {
		// A release that fails also undoes its rollouts that have succeeded, and not always to the stable version.
		if !v.Settled(svc) || r.Release == v.Underway(svc.Stack).GetNumber() {
			versions[r.FromVersion], versions[r.ToVersion] = true, true
		}
	}
	for _, slot := range v.SlotsOf(svc.Id) {
		versions[slot.Version] = true
	}
	for _, t := range slices.Concat(v.TasksOf(svc.Id), v.ConsolesOf(svc.Id)) {
		if Live(t) {
			versions[t.Version] = true
		}
	}
	return versions
}

// LacksImage reports whether a task names a stored image that its stack no longer has.
func (v View) LacksImage(stack string, t *api.TaskSpec) bool {
	return slices.ContainsFunc(spec.StoredImages(t), func(image *api.PlatformImage) bool {
		return v.Image(stack, image.Id) == nil
	})
}

// Pushers returns who has pushed an image, which may be nil. An older row doesn't record that, so its pusher is only
// known to have had access to the image's own stack.
func Pushers(image *api.Image) []*api.ImagePusher {
	if image != nil && len(image.Pushers) == 0 {
		return []*api.ImagePusher{{Stacks: []string{image.Stack}}}
	}
	return image.GetPushers()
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

// putImage stores an image, or merges another push of it into its row.
func (w *writer) putImage(image *api.Image) error {
	if image.GetStack() == "" || image.Id == "" {
		return refuse(Invalid, "an image needs a stack and an id")
	}
	image = proto.CloneOf(image)
	old := w.Image(image.Stack, image.Id)
	if len(image.Pushers) > 0 { // entries before command set 12 have none
		// The earlier pushers stay, because a later push doesn't make the sources that they gave more credible.
		image.Pushers = mergePushers(Pushers(old), image.Pushers)
	}
	if old.GetTakenFrom() != "" { // the stack that it was first promoted from
		image.TakenFrom = old.TakenFrom
	}
	image.Sources = mergeSources(old.GetSources(), image.Sources)
	image.PushedAt = w.now
	w.put(imageTable, image)
	return nil
}

// mergePushers returns the pushers of both lists, sorted by their stacks and without duplicates.
func mergePushers(earlier, added []*api.ImagePusher) []*api.ImagePusher {
	all := slices.Concat(earlier, added)
	slices.SortFunc(all, func(a, b *api.ImagePusher) int { return slices.Compare(a.Stacks, b.Stacks) })
	return slices.CompactFunc(all, func(a, b *api.ImagePusher) bool { return slices.Equal(a.Stacks, b.Stacks) })
}

// mergeSources returns the newest sources of an image, oldest first. One that is added again moves to the end.
func mergeSources(earlier, added []string) (all []string) {
	for _, source := range earlier {
		if !slices.Contains(added, source) {
			all = append(all, source)
		}
	}
	all = append(all, added...)
	return all[max(0, len(all)-maxImageSources):]
}

// removeImage deletes the row of an image, unless it was pushed again or has come into use since the proposer looked.
func (w *writer) removeImage(m *api.RemoveImage) error {
	image := w.Image(m.GetStack(), m.GetId())
	if image == nil {
		return nil
	}
	if !proto.Equal(image.PushedAt, m.PushedAt) {
		return refuse(InUse, "image %s of stack %q was just pushed again", m.Id, m.Stack)
	}
	var needed ImageSet
	if m.OldReleases { // the image may go although releases that have ended name it
		needed = w.UsedImages(m.Stack)
	} else {
		needed = w.NamedImages(m.Stack)
	}
	if needed[m.Id] {
		return refuse(InUse, "a release of stack %q uses image %s", m.Stack, m.Id)
	}
	w.delete(imageTable, image)
	return nil
}
