package draft

import (
	"context"
	"errors"
	"slices"
	"sync"

	"orch/engine/api"
	"orch/engine/spec"
)

// tag is an image that services name without a digest.
type tag struct {
	stack, image, pull string
	services           []*api.ServiceSpec
	isRefreshed        bool
}

// addService adds a service to the entry for its tag.
func addService(tags []*tag, stack string, svc *api.ServiceSpec) []*tag {
	i := slices.IndexFunc(tags, func(t *tag) bool { return t.image == svc.Task.Image && t.pull == svc.Task.Pull })
	if i < 0 {
		i, tags = len(tags), append(tags, &tag{stack: stack, image: svc.Task.Image, pull: svc.Task.Pull})
	}
	tags[i].services = append(tags[i].services, svc)
	return tags
}

// resolve replaces the tags of a draft's images by their current digests, so that all tasks of the
// release run the same image, whenever and wherever they start. old is what the stack runs. It
// fails if a tag with the pull policy "always" can't be resolved.
func (b *Builder) resolve(ctx context.Context, old *api.StackSpec, d *Draft) error {
	var tags []*tag
	retry := stuck(b.View(), d.Release.Stack)
	old = spec.Programs(old)
	refreshed := map[string]bool{} // all services with such a tag get the new image, as they do with a build
	programs := spec.Programs(d.Release.Spec).Services
	for _, svc := range programs {
		if slices.Contains(d.refresh, hostOf(svc)) {
			refreshed[svc.Task.Image] = true
		}
	}
	for _, svc := range programs {
		if !d.pins(hostOf(svc)) || !spec.Moves(svc.Task) {
			continue
		}
		kept := spec.Kept(old, svc)
		if kept != "" && !(retry && kept == svc.Task.Image) && !refreshed[svc.Task.Image] {
			d.kept = addService(d.kept, d.Release.Stack, svc)
			svc.Task.Image = kept
			continue
		}
		planned := slices.IndexFunc(d.planned, func(r *api.ResolvedImage) bool {
			return r.Image == svc.Task.Image && spec.Tag(r.Resolved) == r.Image
		})
		if planned >= 0 {
			svc.Task.Image = d.planned[planned].Resolved
			continue
		}
		tags = addService(tags, d.Release.Stack, svc)
	}
	if len(tags) == 0 {
		return nil
	}
	nodes := b.withDocker(ctx)
	d.Images = make([]*api.ResolvedImage, len(tags))
	errs := make([]error, len(tags))
	var work sync.WaitGroup
	for i, t := range tags {
		t.isRefreshed = refreshed[t.image]
		work.Go(func() { d.Images[i], errs[i] = b.lookUp(ctx, t, nodes, spec.Before(old, t.services[0])) })
	}
	work.Wait()
	for i, t := range tags {
		for _, svc := range t.services {
			svc.Task.Image = d.Images[i].Resolved
		}
	}
	return refusal(Blocked, errors.Join(errs...))
}
