package draft

import (
	"context"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/image/tags"
	"orch/engine/spec"
	"orch/engine/state"
)

// A deployment runs what its tags point to now, as CI expects after a push. But a new image may convert data so that
// the old one can't read it. So a tag of a service with data keeps its image, for all of the stack's programs.

// followTags looks up the tags that a stack runs already, and gives their programs the new image if one has moved.
// It returns the tags that keep their image.
func (b *Builder) followTags(ctx context.Context, v state.View, d *Draft, uses []*imageUse) (kept []*imageUse) {
	var lookups []*imageUse
	for _, use := range uses {
		if d.mayFollow(v, use) {
			lookups = append(lookups, use)
		} else {
			kept = append(kept, use)
		}
	}
	for i, image := range b.currentImages(ctx, v, d, lookups) {
		use := lookups[i]
		if image != nil {
			d.Images = append(d.Images, image)
		}
		if !hasMoved(image) {
			kept = append(kept, use)
			continue
		}
		d.warnIfTriedBefore(v, use.image, digestOf(image.Resolved))
		for _, program := range use.programs {
			program.Task.Image = image.Resolved // programs share their tasks with the draft's spec
		}
	}
	return kept
}

// mayFollow reports whether a draft looks up a tag that its stack runs. A service that is added by itself gets the
// image of the others.
func (d *Draft) mayFollow(v state.View, use *imageUse) bool {
	isExisting := v.Service(spec.ServiceID(use.stack, serviceOf(use.programs[0]))) != nil
	return spec.HasDigest(use.programs[0].Task.Image) && (d.isFromPlaybook() || isExisting)
}

func hasMoved(image *api.ResolvedImage) bool {
	return image.GetPrevious() != "" && image.Previous != image.Resolved
}

// currentImages returns what becomes of each tag, or nil if it still points to the image that runs. A saved plan has
// decided that already.
func (b *Builder) currentImages(ctx context.Context, v state.View, d *Draft, uses []*imageUse) []*api.ResolvedImage {
	if len(uses) == 0 {
		return nil
	}
	if d.isSavedPlan {
		return mapInParallel(uses, func(use *imageUse) *api.ResolvedImage { return d.plannedMove(v, use) })
	}
	nodes := b.awaitDockerNodes(ctx)
	return mapInParallel(uses, func(use *imageUse) *api.ResolvedImage {
		holder := d.dataHolderOf(v, use.image)
		cost := mayCostPull
		if holder != "" || d.isBlind {
			cost = freeOnly // the answer deploys nothing
		}
		answers := b.askForDigest(ctx, use, nodes, cost)
		if cost == mayCostPull && hasLookupFailed(answers) {
			use.whyUnchecked = describeProblems(answers)
		}
		return d.decideTag(v, use, holder, answers)
	})
}

// hasLookupFailed reports whether nodes were asked about a tag, but they or the registry gave no answer.
func hasLookupFailed(answers []imageAnswer) bool {
	if len(answers) == 0 || wasNotAsked(answers) {
		return false
	}
	knowsTag := func(a imageAnswer) bool { return a.isLocal() || a.isFromRegistry() || a.image.GetAbsent() }
	return !slices.ContainsFunc(answers, knowsTag)
}

// oldImageRisks returns a risk for each tag that the draft would follow, but couldn't look up.
func (d *Draft) oldImageRisks() (risks []*api.Risk) {
	for _, use := range d.keptImages {
		if use.whyUnchecked != "" && d.isFromPlaybook() {
			risks = append(risks, &api.Risk{Name: api.RiskOldImage, Text: fmt.Sprintf("The stack would keep its image "+
				"for %s, although the tag may have moved (%s).", use.image, use.whyUnchecked)})
		}
	}
	return risks
}

// plannedMove returns what the saved plan has resolved a tag to, or nil if that is only meant for the programs with
// pull = "always".
func (d *Draft) plannedMove(v state.View, use *imageUse) *api.ResolvedImage {
	planned := d.imageOfSavedPlan(use.image)
	if d.dataHolderOf(v, use.image) != "" || isRefreshUndone(v, use, digestOf(planned.GetResolved())) {
		return nil
	}
	return planned
}

// dataHolderOf returns the name of a service that holds data and uses a tag, itself or in a sidecar; or "".
func (d *Draft) dataHolderOf(v state.View, tag string) string {
	usesTag := func(program *api.ServiceSpec) bool { return spec.WithoutDigest(program.Task.Image) == tag }
	holdsData := func(t *api.Task) bool { return state.Live(t) && v.HoldsData(t) }
	for _, svc := range d.Release.Spec.Services {
		if !slices.ContainsFunc(programsOf(svc), usesTag) {
			continue
		}
		tasks := v.TasksOf(spec.ServiceID(d.Release.Stack, svc.Name))
		if spec.HasData(svc.Task) || slices.ContainsFunc(tasks, holdsData) {
			return svc.Name
		}
	}
	return ""
}

// decideTag returns the image for a tag that the stack runs, or nil if the tag hasn't moved. If the stack keeps its
// image although it has, Previous and Resolved are the same. holder is as dataHolderOf returns it.
func (d *Draft) decideTag(v state.View, use *imageUse, holder string, answers []imageAnswer) *api.ResolvedImage {
	running := use.programs[0].Task.Image
	out := &api.ResolvedImage{Image: use.image, Resolved: running}
	if i := slices.IndexFunc(answers, imageAnswer.isLocal); i >= 0 {
		out.Previous = running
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
	digest := answers[i].image.Digest
	current := use.image + "@" + digest
	outdated := slices.IndexFunc(use.programs, func(p *api.ServiceSpec) bool { return p.Task.Image != current })
	if outdated < 0 {
		return nil
	}
	program := use.programs[outdated]
	out.Previous, out.Resolved = program.Task.Image, program.Task.Image
	switch {
	case isRefreshUndone(v, use, digest):
		out.Note = fmt.Sprintf("image %s: the tag has moved to %s, but the stack keeps its image, because its refresh "+
			"to that one failed or was rolled back; to try again, %s",
			use.image, digest, d.howToRefresh(serviceOf(program)))
	case holder != "":
		out.Note = fmt.Sprintf("image %s: the tag has moved to %s, but the stack keeps its image, because %s holds "+
			"data; to deploy the new one, %s", use.image, digest, holder, d.howToRefresh(holder))
	default:
		out.Resolved = current
		out.Declares = notesOnDefaults(use, current, answers)
	}
	return out
}

func (d *Draft) howToRefresh(service string) string {
	if d.isFromPlaybook() {
		return "add --refresh " + service
	}
	return fmt.Sprintf("run `orch stack refresh %s %s`", d.Release.Stack, service)
}

// isRefreshUndone reports whether a refresh has tried an image, and has failed or was rolled back. Nobody has asked a
// deployment for that image, which must not keep the playbook's other changes from succeeding.
func isRefreshUndone(v state.View, use *imageUse, digest string) bool {
	isInstalled := false // by a refresh
	hadImage := false    // in the release before
	for _, r := range v.Releases(use.stack) {
		hasImage := tags.Declares(r, use.image, digest)
		installs := r.Refresh != nil && hasImage && !hadImage
		if installs && hasEndedWithoutSuccess(r) {
			return true
		}
		if isInstalled && isRollbackRelease(r) && !hasImage {
			return true
		}
		isInstalled = installs || (isInstalled && hasImage)
		hadImage = hasImage
	}
	return false
}
