package draft

import (
	"context"
	"errors"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// imageUse is an image that nodes are asked about, with the programs that name it and have the same pull policy.
type imageUse struct {
	stack, image, pull string
	programs           []*api.ServiceSpec // at least one
	isRefreshed        bool               // the operator has asked for its newest image with --refresh
	asksAllNodes       bool               // instead of the first few
	whyUnchecked       string             // its tag is to be followed, but the registry is unavailable
}

// addUse adds a program to the entry for the image that it names now.
func addUse(uses []*imageUse, stack string, program *api.ServiceSpec) []*imageUse {
	task := program.Task
	for _, use := range uses {
		if use.image == task.Image && use.pull == task.Pull {
			use.programs = append(use.programs, program)
			return uses
		}
	}
	return append(uses, &imageUse{
		stack: stack, image: task.Image, pull: task.Pull, programs: []*api.ServiceSpec{program},
	})
}

// resolveTags replaces the tags of a draft's images by their current digests, so that all tasks of the release run the
// same image, whenever and wherever they start. old is what the stack runs. It fails if a tag with the pull policy
// "always" can't be resolved.
func (b *Builder) resolveTags(ctx context.Context, old *api.StackSpec, d *Draft) error {
	oldPrograms := spec.Programs(old)
	kept, unresolved := d.reuseDigests(b.View(), oldPrograms)
	if err := b.resolveNewTags(ctx, oldPrograms, d, unresolved); err != nil {
		return err
	}
	// These come last in d.Images, because imageOfSavedPlan takes the first entry of a tag.
	d.keptImages = b.followTags(ctx, b.View(), d, kept)
	return nil
}

// resolveNewTags gives an image to the programs that don't take theirs from what the stack runs.
func (b *Builder) resolveNewTags(
	ctx context.Context, oldPrograms *api.StackSpec, d *Draft, unresolved []*imageUse,
) error {
	if len(unresolved) == 0 {
		return nil
	}
	nodes := b.awaitDockerNodes(ctx)
	answers := mapInParallel(unresolved, func(use *imageUse) []imageAnswer {
		return b.askForDigest(ctx, use, nodes, mayCostPull)
	})
	var problems []error
	for i, use := range unresolved {
		image, err := chooseDigest(use, spec.PreviousImage(oldPrograms, use.programs[0]), answers[i])
		if err != nil {
			problems = append(problems, err)
			continue
		}
		image.Declares = notesOnDefaults(use, image.Resolved, answers[i])
		d.Images = append(d.Images, image)
		// Whoever returns to an earlier tag knows its image. Under an unchanged tag, a failed one would pass unnoticed.
		if spec.WithoutDigest(image.Previous) == use.image {
			d.warnIfTriedBefore(b.View(), use.image, digestOf(image.Resolved))
		}
		for _, program := range use.programs {
			program.Task.Image = image.Resolved // programs share their tasks with the draft's spec
		}
	}
	return refusal(Blocked, errors.Join(problems...))
}

// digestOf returns the digest in the name of an image, or "".
func digestOf(image string) string {
	_, digest, _ := strings.Cut(image, "@")
	return digest
}

// reuseDigests gives programs the images that they run already, or that a saved plan has resolved. It returns the tags
// of the first kind, which may have moved since, and the remaining ones, which have no image yet.
func (d *Draft) reuseDigests(v state.View, oldPrograms *api.StackSpec) (kept, unresolved []*imageUse) {
	programs := spec.Programs(d.Release.Spec).Services
	refreshed := map[string]bool{} // all services with such a tag get the new image, as they do with a build
	for _, program := range programs {
		if slices.Contains(d.refresh, serviceOf(program)) {
			refreshed[program.Task.Image] = true
		}
	}
	isRetry := hasStuckRelease(v, d.Release.Stack)
	for _, program := range programs {
		if !d.resolvesImagesOf(serviceOf(program)) || !spec.HasMutableTag(program.Task) {
			continue
		}
		tag := program.Task.Image
		running := spec.KeptImage(oldPrograms, program)
		// If the tag couldn't be resolved for a release that then got stuck, deploying again retries the lookup.
		retriesLookup := isRetry && !spec.HasDigest(running)
		if running != "" && !refreshed[tag] && !retriesLookup {
			kept = addUse(kept, d.Release.Stack, program)
			program.Task.Image = running
		} else if planned := d.imageOfSavedPlan(tag); planned != nil {
			program.Task.Image = planned.Resolved
		} else {
			unresolved = addUse(unresolved, d.Release.Stack, program)
		}
	}
	for _, use := range unresolved {
		use.isRefreshed = refreshed[use.image]
	}
	return kept, unresolved
}

// imageOfSavedPlan returns what the saved plan has resolved a tag to, or nil. The client sends those entries, so one
// only counts if it adds nothing but a digest to the tag.
func (d *Draft) imageOfSavedPlan(image string) *api.ResolvedImage {
	for _, planned := range d.savedPlanImages {
		if planned.Image == image && spec.WithoutDigest(planned.Resolved) == image {
			return planned
		}
	}
	return nil
}
