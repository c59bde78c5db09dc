package draft

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/image/tags"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// newerImage is what a refresh does with one use of a tag.
type newerImage struct {
	digest string // empty: the use keeps its image
	err    error
}

// installNewerImages gives the programs of a refresh their new images. It changes either all of them or none.
func (b *Builder) installNewerImages(ctx context.Context, v state.View, d *Draft) error {
	plan := d.refreshPlan
	targets := b.findTargets(ctx, plan)
	images := mapInParallel(plan.uses, func(use tags.Use) newerImage {
		return b.compareWithRunning(ctx, plan, use, targets[use.Tag])
	})
	var problems []error
	for _, image := range images {
		problems = append(problems, image.err)
	}
	if err := errors.Join(problems...); err != nil {
		return refusal(Blocked, err)
	}
	for i, use := range plan.uses {
		if images[i].digest != "" {
			d.installImage(v, use, images[i].digest)
		}
	}
	slices.Sort(plan.services)
	plan.services = slices.Compact(plan.services)
	return d.checkPermissions(v, ca.From(ctx)) // authorize has only seen the images that run
}

// installImage gives the programs of a use another digest of their tag.
func (d *Draft) installImage(v state.View, use tags.Use, digest string) {
	image := use.Tag + "@" + digest
	for _, program := range programsOf(d.Release.Spec.Services...) {
		if spec.Find(use.Programs, program.Name) != nil {
			program.Task.Image = image // programs share their tasks with the draft's spec
			d.refreshPlan.services = append(d.refreshPlan.services, serviceOf(program))
		}
	}
	d.Images = append(d.Images, &api.ResolvedImage{Image: use.Tag, Resolved: image, Previous: use.Image()})
	d.warnIfTriedBefore(v, use.Tag, digest)
}

// findTargets returns the digest that each tag of a refresh is to have.
func (b *Builder) findTargets(ctx context.Context, plan *refreshPlan) map[string]newerImage {
	targets := map[string]newerImage{}
	for tag, digest := range plan.given {
		targets[tag] = newerImage{digest: digest}
	}
	if len(plan.given) > 0 || len(plan.uses) == 0 {
		return targets
	}
	// Each tag is looked up once, so that its programs get the same image even if they run different ones now.
	var lookups []*imageUse
	for _, use := range plan.uses {
		if !slices.ContainsFunc(lookups, func(other *imageUse) bool { return other.image == use.Tag }) {
			lookups = append(lookups, imageUseOf(use))
		}
	}
	nodes := b.awaitDockerNodes(ctx)
	found := mapInParallel(lookups, func(lookup *imageUse) newerImage {
		return currentImage(lookup.image, b.askForDigest(ctx, lookup, nodes, mayCostPull))
	})
	for i, lookup := range lookups {
		targets[lookup.image] = found[i]
	}
	return targets
}

// imageUseOf returns what nodes are asked about the tag of a use. Its image has come from the registry, so a node's own
// image with that tag must not stand in, as it would for a tag that has been deleted.
func imageUseOf(use tags.Use) *imageUse {
	return &imageUse{stack: use.Stack, image: use.Tag, pull: api.PullAlways, programs: use.Programs}
}

// currentImage returns where a tag points, according to the nodes' answers. Only the registry's word counts.
func currentImage(tag string, answers []imageAnswer) newerImage {
	if i := slices.IndexFunc(answers, imageAnswer.isFromRegistry); i >= 0 {
		return newerImage{digest: answers[i].image.Digest}
	}
	return newerImage{err: fmt.Errorf("cannot resolve image %s (%s). Nothing was changed, because a refresh needs the "+
		"registry: try again later, or name only the services with other images", tag, describeProblems(answers))}
}

// compareWithRunning returns the target of a use, unless it is the running image on all platforms of the use's nodes,
// or lacks one of them. If the platforms are unknown, the target counts as new and complete.
func (b *Builder) compareWithRunning(
	ctx context.Context, plan *refreshPlan, use tags.Use, target newerImage,
) newerImage {
	if target.digest == "" {
		return target
	}
	if target.digest == use.Digest {
		return newerImage{}
	}
	next := b.findPlatforms(ctx, plan, use, target.digest)
	if len(next.GetPlatforms()) == 0 {
		return target
	}
	running := b.findPlatforms(ctx, plan, use, use.Digest)
	if running == nil {
		return target
	}
	platforms := tags.Platforms(b.View(), use)
	if lacking := tags.Lacking(next, running, platforms); len(lacking) > 0 {
		return newerImage{err: fmt.Errorf("the new image of %s isn't available for %s, which the stack's nodes need. "+
			"Nothing was changed. Publishers often push one platform after the other: try again later, or name only "+
			"the services with other images", use.Tag, prose.List(lacking))}
	}
	// Nodes that emulate another platform have no manifest of their own to compare.
	isNative := slices.ContainsFunc(platforms, func(p string) bool { return running.Platforms[p] != "" })
	if isNative && tags.IsSame(running, next, platforms) {
		return newerImage{}
	}
	return target
}

// findPlatforms returns the manifests of an image of a use's tag, or nil if they are unknown.
func (b *Builder) findPlatforms(ctx context.Context, plan *refreshPlan, use tags.Use, digest string) *api.TagImage {
	v := b.View()
	for _, image := range v.Tag(tags.RowID(v, use)).GetImages() {
		if image.Digest == digest {
			return image
		}
	}
	// Registries count the query as a pull, and whoever gives the images has chosen them from a plan or from the row.
	if len(plan.given) > 0 {
		return nil
	}
	lookup := imageUseOf(use)
	login := b.loginFor(ctx, lookup)
	older := v.NodesBefore(state.KeepsTags)
	knowsQuery := func(n *api.Node) bool {
		return !slices.ContainsFunc(older, func(o *api.Node) bool { return o.Id == n.Id })
	}
	nodes := nodesToAsk(lookup, filter(b.awaitDockerNodes(ctx), knowsQuery))
	if len(nodes) == 0 || !mayAskAbout(ctx, v, lookup) {
		return nil
	}
	query := &api.TagQuery{Image: use.Tag + "@" + digest, Kind: api.TagPlatforms, Stack: use.Stack}
	query.Credential, _ = login.credentialFor(nodes[0]) // without it, the query fails at worst
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	response, err := b.Nodes.Ask(ctx, nodes[0].Id, &api.Ask{What: &api.Ask_Tag{Tag: query}})
	answer := response.GetTag()
	if err != nil || (len(answer.GetPlatforms()) == 0 && !answer.GetAbsent()) {
		return nil
	}
	return &api.TagImage{Digest: digest, Platforms: answer.Platforms}
}
