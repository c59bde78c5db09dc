// Legacy: plans that 0.2.0 (0ec9466c) has saved.

package draft

import (
	"context"

	"orch/engine/api"
	"orch/engine/spec"
)

// A service that runs a tag without a digest only gets one when its tasks are replaced anyway. But 0.2.0 took a secret
// file without a mode for such a change, so its plans also give an unchanged service a digest, and restart it. The
// operator has agreed to that plan, so it still applies.

// redraftForLegacyPlan returns a draft with those digests if only they keep d from matching the plan that req carries
// out. Otherwise it returns d, which Check refuses as stale. A request doesn't say which version has saved its plan,
// and lists digests by tag instead of by service, so only the hash of a complete draft can tell.
func (b *Builder) redraftForLegacyPlan(ctx context.Context, d *Draft, req *api.ApplyRequest) (*Draft, error) {
	unused := d.unusedPlannedImages(Running(b.View(), d.Release.Stack))
	if len(unused) == 0 {
		return d, nil
	}
	legacy, err := b.evaluate(ctx, req)
	if err != nil {
		return nil, err
	}
	for _, svc := range legacy.Release.Spec.Services {
		if image := unused[svc.Name]; image != "" && hasDefaultModes(svc) {
			svc.Task.Image = image
		}
	}
	legacy, err = b.completePlaybook(ctx, legacy, req)
	if err != nil || legacy.differsFromSavedPlan() {
		return d, nil // an error would be about a draft that the operator hasn't asked for
	}
	return legacy, nil
}

// unusedPlannedImages returns what the saved plan has resolved the tags to that running services keep without a digest,
// by service.
func (d *Draft) unusedPlannedImages(old *api.StackSpec) map[string]string {
	images := map[string]string{}
	for _, svc := range d.Release.Spec.Services {
		keepsTag := spec.HasMutableTag(svc.Task) && taskOf(old, svc.Name).GetImage() == svc.Task.Image
		if planned := d.imageOfSavedPlan(svc.Task.Image); keepsTag && planned != nil {
			images[svc.Name] = planned.Resolved
		}
	}
	return images
}
