package draft

import (
	"context"
	"errors"
	"slices"
	"sync"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// tag is an image that nodes are asked about, with the programs that name it and have the same pull policy. Its name
// has no digest, except in describeImages and LookUpImages, which also ask about images that have one.
type tag struct {
	stack, image, pull string
	services           []*api.ServiceSpec
	isRefreshed        bool // the operator has asked for its newest image with --refresh
}

func (t *tag) hasDigest() bool { return t.image != spec.Tag(t.image) }

// addService adds a service to the entry for its tag.
func addService(tags []*tag, stack string, svc *api.ServiceSpec) []*tag {
	i := slices.IndexFunc(tags, func(t *tag) bool { return t.image == svc.Task.Image && t.pull == svc.Task.Pull })
	if i < 0 {
		i = len(tags)
		tags = append(tags, &tag{stack: stack, image: svc.Task.Image, pull: svc.Task.Pull})
	}
	tags[i].services = append(tags[i].services, svc)
	return tags
}

// resolveTags replaces the tags of a draft's images by their current digests, so that all tasks of the release run the
// same image, whenever and wherever they start. old is what the stack runs. It fails if a tag with the pull policy
// "always" can't be resolved.
func (b *Builder) resolveTags(ctx context.Context, old *api.StackSpec, d *Draft) error {
	// From here on, each sidecar counts as a service. Programs share their tasks with the spec.
	old = spec.Programs(old)
	tags := d.reuseDigests(b.View(), old)
	if len(tags) == 0 {
		return nil
	}
	nodes := b.withDocker(ctx)
	d.Images = make([]*api.ResolvedImage, len(tags))
	errs := make([]error, len(tags))
	var work sync.WaitGroup
	for i, t := range tags {
		work.Go(func() { d.Images[i], errs[i] = b.lookUp(ctx, t, nodes, spec.PreviousImage(old, t.services[0])) })
	}
	work.Wait()
	for i, t := range tags {
		for _, svc := range t.services {
			// lookUp returns an image even with an error.
			svc.Task.Image = d.Images[i].Resolved
		}
	}
	return refusal(Blocked, errors.Join(errs...))
}

// reuseDigests gives programs the images that they keep from the running ones in old, or that a saved plan has
// resolved. It returns the remaining tags, which nodes have to look up. It reads d.refresh, the services that --refresh
// names, and fills d.keptImages, from which a plan reports the tags that have moved.
func (d *Draft) reuseDigests(v state.View, old *api.StackSpec) (unresolved []*tag) {
	programs := spec.Programs(d.Release.Spec).Services
	refreshed := map[string]bool{} // all services with such a tag get the new image, as they do with a build
	for _, svc := range programs {
		if slices.Contains(d.refresh, serviceOf(svc)) {
			refreshed[svc.Task.Image] = true
		}
	}
	isRetry := hasStuckRelease(v, d.Release.Stack)
	for _, svc := range programs {
		if !d.resolvesImagesOf(serviceOf(svc)) || !spec.HasMutableTag(svc.Task) {
			continue
		}
		// A program normally keeps its running image, so that a moved tag changes nothing. running is "" if it has none
		// to keep. If the tag couldn't be resolved for a release that then got stuck, deploying again retries the
		// lookup.
		running := spec.KeptImage(old, svc)
		lacksDigest := running == svc.Task.Image
		needsLookup := refreshed[svc.Task.Image] || (isRetry && lacksDigest)
		if running != "" && !needsLookup {
			d.keptImages = addService(d.keptImages, d.Release.Stack, svc) // while its image is still the plain tag
			svc.Task.Image = running
		} else if planned := d.plannedImage(svc.Task.Image); planned != nil {
			svc.Task.Image = planned.Resolved
		} else {
			unresolved = addService(unresolved, d.Release.Stack, svc)
		}
	}
	for _, t := range unresolved {
		t.isRefreshed = refreshed[t.image]
	}
	return unresolved
}

// plannedImage returns what the saved plan has resolved a tag to, or nil. The client sends those entries, so one only
// counts if it adds nothing but a digest to the tag.
func (d *Draft) plannedImage(image string) *api.ResolvedImage {
	for _, planned := range d.savedPlanImages {
		if planned.Image == image && spec.Tag(planned.Resolved) == image {
			return planned
		}
	}
	return nil
}
