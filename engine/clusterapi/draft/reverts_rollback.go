package draft

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Whether a deployment would undo an operator's rollback. Refreshes may have changed the digests of images before and
// after it, which says nothing about the playbook.

// rollbackInEffect returns the newest rollback after a deployment, or nil. It also returns nil if the stack runs
// what the deployment declares again.
func rollbackInEffect(v state.View, deployment *api.Release) *api.Release {
	running := currentRelease(v, v.Stack(deployment.Stack))
	standing := filter(v.Releases(deployment.Stack), func(r *api.Release) bool {
		return r.Number > deployment.Number && r.Number <= running.GetNumber() && !wasAborted(r)
	})
	for i, r := range slices.Backward(standing) {
		if !isRollbackRelease(r) {
			continue
		}
		// A deployment doesn't undo the rollback of a refresh (see isRefreshUndone).
		staysAfterDeployment := !state.GoesBackPast(r, deployment.Number)
		if i > 0 && staysAfterDeployment && differsOnlyInDigests(standing[i-1], r) {
			continue
		}
		if contentHash(v, running) == contentHash(v, deployment) {
			return nil
		}
		return r
	}
	return nil
}

// differsOnlyInDigests reports whether two releases declare the same, except for the digests of some images.
func differsOnlyInDigests(a, b *api.Release) bool {
	hashWithTags := func(r *api.Release) string {
		s := proto.CloneOf(r.Spec)
		for _, svc := range s.Services {
			dropDigests(svc.Task)
		}
		return declaredHash(s)
	}
	return hashWithTags(a) == hashWithTags(b) && declaredHash(a.Spec) != declaredHash(b.Spec)
}

// repeats reports whether the draft brings back the content of a deployment that a rollback has undone. The images that
// it only keeps from what the stack runs may have other digests. So may those that the rollback hasn't changed: a tag
// that has moved meanwhile is no sign that the fault is fixed.
func (d *Draft) repeats(v state.View, deployment, rollback *api.Release) bool {
	if d.contentHash(v) == contentHash(v, currentRelease(v, v.Stack(deployment.Stack))) {
		return false // the stack has this content already
	}
	isKept := d.programsThatKeepImages(v)
	next := spec.Programs(d.Release.Spec).Services
	restored := spec.Programs(rollback.Spec).Services
	refreshed := proto.CloneOf(deployment)
	for _, program := range spec.Programs(refreshed.Spec).Services {
		image := spec.Find(next, program.Name).GetTask().GetImage()
		isRestored := spec.Find(restored, program.Name).GetTask().GetImage() == program.Task.Image
		isUninvolved := isRestored && spec.IsFromRegistry(program.Task)
		hasSameTag := spec.WithoutDigest(image) == spec.WithoutDigest(program.Task.Image)
		if hasSameTag && (isKept[program.Name] || isUninvolved) {
			program.Task.Image = image
		}
	}
	return d.contentHash(v) == contentHash(v, refreshed)
}

// programsThatKeepImages returns the names of the programs for whose tag the draft has the image that the stack runs.
func (d *Draft) programsThatKeepImages(v state.View) map[string]bool {
	isKept := map[string]bool{}
	for _, use := range d.keptImages {
		for _, program := range use.programs {
			isKept[program.Name] = true
		}
	}
	// A tag with pull = "always" is looked up each time. If a restart has already installed its newer image, that
	// image is no sign of a corrected playbook.
	running := spec.Programs(Running(v, d.Release.Stack)).GetServices()
	for _, program := range spec.Programs(d.Release.Spec).Services {
		image := program.Task.GetImage()
		wasLookedUp := slices.ContainsFunc(d.Images, func(i *api.ResolvedImage) bool { return i.Resolved == image })
		if wasLookedUp && spec.Find(running, program.Name).GetTask().GetImage() == image {
			isKept[program.Name] = true
		}
	}
	return isKept
}
