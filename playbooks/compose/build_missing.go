package compose

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// Compose builds a service with both build and image if the host lacks the image and the pull fails, for whatever
// reason (pullRequiredImages in github.com/docker/compose, pkg/compose/pull.go). From then on, the host has it.

// builtLabel, followed by the name of a service or sidecar, is a label that names the missing image that is built.
// It has no dot, so a team needs no grant for it.
const builtLabel = "orch-built-"

// BuildChoice says what a service with both build and image runs.
type BuildChoice struct {
	Instead string // the image in whose place it is built; "": it runs its image
	Note    string // "": it does what Compose does
}

// ChooseBuilds sets Builds. next and buildable are the result of an import without a target. lookUp asks the cluster
// for the images of a stack. A program is a service or a sidecar, which is named SERVICE/SIDECAR.
func (t *Target) ChooseBuilds(
	next *api.StackSpec, buildable []string, lookUp func(*api.StackSpec) ([]*api.ImageLookup, error),
) error {
	programs := spec.Programs(next).Services
	var candidates []*api.ServiceSpec
	for _, s := range programs {
		if s.Task.Build == nil && slices.Contains(buildable, path.Base(s.Name)) {
			candidates = append(candidates, s)
		}
	}

	choices := map[string]BuildChoice{} // by image, because services that share one have to agree
	undecided := &api.StackSpec{Name: next.Name}
	for _, s := range candidates {
		image := s.Task.Image
		switch {
		case t.isBuilt(image) && s.Task.Pull != api.PullAlways: // Compose would find the image that it has built
			choices[image] = chooseBuild(image, "it wasn't found when it was first deployed")
		case slices.Contains(t.pulledFor(programs, image), image): // it is deployed, so it exists
			choices[image] = BuildChoice{}
		default:
			undecided.Services = append(undecided.Services, imageQuery(s, s.Task.Pull))
		}
	}
	if len(undecided.Services) > 0 {
		lookups, err := lookUp(undecided)
		if err != nil {
			return err
		}
		for _, l := range lookups {
			choices[l.Image], err = t.choiceAfterLookup(programs, l)
			if err != nil {
				return err
			}
		}
	}

	t.Builds = map[string]BuildChoice{}
	for _, s := range candidates {
		t.Builds[path.Base(s.Name)] = choices[s.Task.Image]
	}
	return nil
}

// imageQuery returns a service with only what the cluster needs to look for a program's image under a pull policy.
func imageQuery(program *api.ServiceSpec, pull string) *api.ServiceSpec {
	return &api.ServiceSpec{
		Name: path.Base(program.Name), Origin: program.Origin, Placement: program.Placement,
		Task: &api.TaskSpec{Runtime: program.Task.Runtime, Image: program.Task.Image, Pull: pull},
	}
}

// choiceAfterLookup decides by what the cluster has found out about an image. A lookup has four results: the image
// exists, it is certainly missing (Absent), the lookup has failed (Problem without Absent), or no node has responded
// (Unknown).
func (t *Target) choiceAfterLookup(programs []*api.ServiceSpec, l *api.ImageLookup) (BuildChoice, error) {
	why := cmp.Or(l.Problem, l.Unknown)
	if why == "" {
		return BuildChoice{}, nil
	}
	// Replacing a deployed image takes a definite answer, or an outage would deploy somebody's working tree.
	noNodeResponded := l.Unknown != ""
	mayReplacePulled := !l.Absent && len(t.pulledFor(programs, l.Image)) > 0
	switch {
	case mayReplacePulled, noNodeResponded && t.namesImage(l.Image):
		return BuildChoice{Note: fmt.Sprintf("the image %s can't be looked up (%s), but a build "+
			"doesn't replace a deployed image unless you set `pull_policy: build`", l.Image, why)}, nil
	case noNodeResponded:
		return BuildChoice{}, fmt.Errorf("cannot find out whether the image %s exists (%s): try again once a node "+
			"with Docker responds, or set `pull_policy: build` to build it without looking", l.Image, why)
	case !l.Absent: // Docker Hub, for one, denies access to what doesn't exist
		return chooseBuild(l.Image, fmt.Sprintf("it can't be looked up (%s)", why)), nil
	}
	return chooseBuild(l.Image, fmt.Sprintf("it wasn't found (%s)", why)), nil
}

func chooseBuild(image, why string) BuildChoice {
	return BuildChoice{Instead: image, Note: fmt.Sprintf("the image %s is built from your source, because %s: to use "+
		"a published one whenever there is one, set `pull_policy: always`, or to always build it, `pull_policy: build`",
		image, why)}
}

// isBuilt reports whether the deployed stack runs a build in place of an image.
func (t *Target) isBuilt(image string) bool {
	return slices.ContainsFunc(spec.Programs(t.Stack).Services, func(s *api.ServiceSpec) bool {
		// A sidecar has no labels, so markBuilt has put its label on the main service.
		host, _, _ := strings.Cut(s.Name, "/")
		labels := spec.Find(t.Stack.Services, host).Labels
		return s.Task.GetBuild() != nil && labels[builtLabel+path.Base(s.Name)] == image
	})
}

// namesImage reports whether the deployed stack has an image, even if it has never run.
func (t *Target) namesImage(image string) bool {
	return slices.ContainsFunc(spec.Programs(t.Stack).Services, func(s *api.ServiceSpec) bool {
		return s.Task.GetBuild() == nil && s.Task.GetImage() == image
	})
}

// pulledFor returns the images that are deployed for those programs that are to get image, with and without their
// digests. It leaves out builds, and images that may never have existed.
func (t *Target) pulledFor(programs []*api.ServiceSpec, image string) (all []string) {
	for _, deployed := range spec.Programs(t.Stack).Services {
		getsImage := func(s *api.ServiceSpec) bool { return s.Name == deployed.Name && s.Task.Image == image }
		current := deployed.Task.GetImage()
		// A failed first release may name an image that nobody has ever pushed, which must not prevent the build. A
		// successful release or a digest shows that the image was real.
		wasResolved := current != spec.WithoutDigest(current)
		hasExisted := t.hasSucceeded || wasResolved
		if deployed.Task.GetBuild() == nil && hasExisted && slices.ContainsFunc(programs, getsImage) {
			all = append(all, current, spec.WithoutDigest(current))
		}
	}
	return all
}

const buildLeftOutNote = "build is left out, as image names what to run: to build it, add `pull_policy: build`"

// markBuilt records that a service is built in place of an image.
func (im *importer) markBuilt(s *service, image string) {
	im.mainService(s).setLabel(builtLabel+s.nameInStack, image)
}

// buildChoice returns what a service with both build and image runs. Unless ChooseBuilds has decided, it is the image.
func (im *importer) buildChoice(s *service) BuildChoice {
	if !im.options.Deploy {
		return BuildChoice{Note: buildLeftOutNote}
	}
	return im.options.Target.Builds[s.nameInStack]
}
