package draft

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Engines don't build images. The CLI asks what is missing (build_find.go), builds and pushes it, and then sends the
// playbook with a table of image ids for each build (Draft.givenBuilds). This file checks that table against the
// stack's stored images, and puts the ids into the tasks. A row here is an api.Image.
//
// A plan may come before the build. So it may name images that don't exist yet, or that are still in another stack.

// unbuilt is the id that a plan gives an image which doesn't exist yet. No row has it, so no release can name it.
const unbuilt = "unbuilt"

// settleBuilds makes sure that each task with a build names images that the stack has. Only a playbook brings new ones.
func (d *Draft) settleBuilds(v state.View) error {
	if d.isFromPlaybook() {
		return d.fillBuilds(v)
	}
	return checkPruned(v, d.Release.Spec)
}

// fillBuilds gives each task of a playbook's draft the images that the request's table has for its build.
func (d *Draft) fillBuilds(v state.View) error {
	for _, build := range spec.Builds(d.Release.Spec) {
		images, err := d.givenImages(v, build)
		if err != nil {
			return err
		}
		slices.SortFunc(images, func(a, b *api.PlatformImage) int { return strings.Compare(a.Platform, b.Platform) })
		planned, err := d.checkImages(v, build, images)
		if err != nil {
			return err
		}
		d.plannedBuilds = append(d.plannedBuilds, planned)
		for _, svc := range build.Services {
			// build.Services share their tasks with the draft's spec, so this changes the release.
			svc.Task.Images = images
			svc.Task.Image = builtName(build.Spec, images)
			// Caches differ between machines, and must not change the task's version. build.Key ignores them too.
			svc.Task.Build = spec.WithoutCaches(svc.Task.Build)
		}
	}
	return nil
}

// givenImages returns the images that the request names for a build, in a new slice.
func (d *Draft) givenImages(v state.View, build *spec.Build) ([]*api.PlatformImage, error) {
	name := spec.BuildName(build.Spec)
	first := build.Services[0]
	i := slices.IndexFunc(d.givenBuilds, func(b *api.BuiltImages) bool { return b.Key == build.Key })
	switch {
	case i < 0 && d.isPlan:
		return d.assumeImages(v, build)
	case i < 0:
		return nil, refusal(Invalid, spec.Problem{Origin: first.Origin, Text: fmt.Sprintf(
			"service %q runs %s, but the request has no image for it. Engines don't build: deploy the playbook with "+
				"a current `orch run`, and pass the parameters that the build depends on with --set",
			first.Name, name)})
	case len(d.givenBuilds[i].Unbuilt) > 0 && !d.isPlan:
		return nil, invalid("%s isn't built yet for %s: `orch run` builds and deploys it",
			name, strings.Join(d.givenBuilds[i].Unbuilt, ", "))
	}
	return slices.Concat(d.givenBuilds[i].Images, unbuiltImages(d.givenBuilds[i].Unbuilt)), nil
}

// assumeImages returns the images of a build for a plan whose caller doesn't have the source, such as the web UI: those
// that the stack runs for the same build, or else unbuilt ones.
func (d *Draft) assumeImages(v state.View, build *spec.Build) ([]*api.PlatformImage, error) {
	if images := runningImages(v, d.Release.Stack)[build.Key]; images != nil {
		d.warnf("This plan assumes that the source of %s is unchanged; "+
			"`orch plan` checks it.", spec.BuildName(build.Spec))
		return slices.Clone(images), nil
	}
	platforms, err := platformsOf(build, v.Nodes())
	return unbuiltImages(platforms), err
}

func unbuiltImages(platforms []string) (all []*api.PlatformImage) {
	for _, platform := range platforms {
		all = append(all, &api.PlatformImage{Platform: platform, Id: unbuilt})
	}
	return all
}

// checkImages checks the images of a build, sorted by platform, against the stack's rows, and describes them.
func (d *Draft) checkImages(v state.View, build *spec.Build, images []*api.PlatformImage) (*api.PlannedBuild, error) {
	out := &api.PlannedBuild{Key: build.Key, Name: spec.BuildName(build.Spec), Services: spec.Names(build.Services)}
	if len(images) == 0 {
		return nil, invalid("the request has no image for %s: `orch run` builds one", out.Name)
	}
	declared := build.Spec.Platforms
	for i, image := range images {
		switch row := d.imageRow(v, image.Id); {
		case i > 0 && images[i-1].Platform == image.Platform:
			return nil, invalid("the request has two images of %s for %s", out.Name, image.Platform)
		case len(declared) > 0 && !slices.Contains(declared, image.Platform):
			return nil, invalid("the request has an image of %s for %q, which isn't among its platforms (%s)",
				out.Name, image.Platform, strings.Join(declared, ", "))
		case image.Id == unbuilt && d.isPlan:
			out.Unbuilt = append(out.Unbuilt, image.Platform)
		case row == nil:
			return nil, refusal(Blocked, fmt.Errorf("stack %q has no image %s for %s: deploy the playbook, or save a "+
				"new plan of it, to build and push it", d.Release.Stack, image.Id, out.Name))
		case row.Platform != image.Platform:
			return nil, invalid("image %s of %s is for %s, not for %q",
				image.Id, out.Name, row.Platform, image.Platform)
		default:
			if isUntested(v, row) {
				d.warnf("The image of %s for %s is untested: no release of stack "+
					"%s has succeeded with it.", out.Name, row.Platform, row.TakenFrom)
			}
			row = proto.CloneOf(row)
			// The plan describes the image without its config, which is the raw JSON that Docker needs.
			row.Config = nil
			out.Images = append(out.Images, row)
		}
	}
	return out, nil
}

// imageRow returns the stack's row of an image, or nil. A plan may also name an image that another stack offers (see
// promote.go). Then the result is the row that the stack would get by taking that image.
func (d *Draft) imageRow(v state.View, id string) *api.Image {
	if row := v.Image(d.Release.Stack, id); row != nil || !d.isPlan {
		return row
	}
	for _, built := range d.givenBuilds {
		for _, ref := range built.Offered {
			if row := proto.CloneOf(v.Image(ref.Stack, ref.Id)); row != nil && row.Id == id {
				row.TakenFrom = row.Stack
				row.Stack = d.Release.Stack
				return row
			}
		}
	}
	return nil
}

// checkPruned refuses to return to a release whose images were pruned.
func checkPruned(v state.View, stack *api.StackSpec) error {
	for _, svc := range stack.Services {
		if v.LacksImage(stack.Name, svc.Task) {
			return refusal(Blocked, fmt.Errorf("the image that service %q had in that release was pruned: check out "+
				"its source and run `orch deploy`, or choose a release that `orch image ls %s` lists",
				svc.Name, stack.Name))
		}
	}
	return nil
}

// builtName returns the name that people see for the images of a build, such as "build:.@1a2b3c4d5e6f".
func builtName(build *api.BuildSpec, images []*api.PlatformImage) string {
	shown := images[0]
	for _, image := range images {
		if image.Id == unbuilt { // a plan says so if any platform still has to be built
			shown = image
		}
	}
	id := strings.TrimPrefix(shown.Id, "sha256:")
	return spec.BuildName(build) + "@" + id[:min(len(id), 12)]
}

// runningImages returns the images that a stack runs or is being updated to, by the key of their build.
func runningImages(v state.View, stack string) map[string][]*api.PlatformImage {
	all := map[string][]*api.PlatformImage{}
	if st := v.Stack(stack); st != nil {
		for _, build := range spec.Builds(Effective(v, st)) {
			all[build.Key] = build.Services[0].Task.Images
		}
	}
	return all
}

// NeededImages returns the rows of the stored images that nodes need for the tasks which the draft starts.
func (d *Draft) NeededImages(v state.View) (rows []*api.Image) {
	platforms := map[string]bool{}
	for _, n := range v.Nodes() {
		platforms[spec.NodePlatform(n)] = true
	}
	for _, svc := range d.Release.Spec.Services {
		if !d.startsTasksOf(svc.Name) {
			continue
		}
		for _, image := range spec.StoredImages(svc.Task) {
			row := v.Image(d.Release.Stack, image.Id)
			if row != nil && platforms[row.Platform] && !slices.Contains(rows, row) {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// startsTasksOf reports whether the draft gives a service new tasks. If it starts a stopped or removed stack, all
// services start, even without a change.
func (d *Draft) startsTasksOf(service string) bool {
	return d.startsStack || slices.ContainsFunc(d.Changes, func(c *api.Change) bool {
		return c.Name == service && (c.Effect == api.EffectStart || c.Effect == api.EffectRollout)
	})
}
