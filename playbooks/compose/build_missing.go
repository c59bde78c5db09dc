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

// builtLabel and the name of a service or sidecar is the label of a service that says which missing image is built.
// It has no dot, so a team needs no grant for it.
const builtLabel = "orch-built-"

// BuildChoice says what a service with both build and image runs.
type BuildChoice struct {
	Instead string // the image in whose place it is built; "": it runs its image
	Note    string
}

// ChooseBuilds sets Builds. next and buildable are the result of an import without a target. lookUp asks the cluster
// for the images of a stack.
func (t *Target) ChooseBuilds(
	next *api.StackSpec, buildable []string, lookUp func(*api.StackSpec) ([]*api.ImageLookup, error),
) error {
	programs, open := spec.Programs(next).Services, &api.StackSpec{Name: next.Name}
	choices := map[string]BuildChoice{} // by image, because services that share one have to agree
	var chosen []*api.ServiceSpec
	for _, s := range programs {
		if s.Task.Build != nil || !slices.Contains(buildable, path.Base(s.Name)) {
			continue
		}
		image := s.Task.Image
		switch chosen = append(chosen, s); {
		case t.isBuilt(image) && s.Task.Pull != api.PullAlways:
			choices[image] = builds(image, "it wasn't found when it was first deployed")
		case slices.Contains(t.pulledFor(programs, image), image):
			choices[image] = pulls(image)
		default:
			open.Services = append(open.Services, &api.ServiceSpec{
				Name: path.Base(s.Name), Origin: s.Origin, Placement: s.Placement,
				Task: &api.TaskSpec{Runtime: s.Task.Runtime, Image: image, Pull: s.Task.Pull},
			})
		}
	}
	if len(open.Services) > 0 {
		lookups, err := lookUp(open)
		if err != nil {
			return err
		}
		for _, l := range lookups {
			switch why := cmp.Or(l.Problem, l.Unknown); {
			case why == "":
				choices[l.Image] = pulls(l.Image)
			case !l.Absent && len(t.pulledFor(programs, l.Image)) > 0, l.Unknown != "" && t.names(l.Image):
				choices[l.Image] = BuildChoice{Note: fmt.Sprintf("the image %s can't be looked up (%s), but a build "+
					"doesn't replace a deployed image unless you set `pull_policy: build`", l.Image, why)}
			case l.Unknown != "":
				return fmt.Errorf("cannot find out whether the image %s exists (%s): try again once a node with "+
					"Docker responds, or set `pull_policy: build` to build it without looking", l.Image, why)
			case !l.Absent:
				choices[l.Image] = builds(l.Image, fmt.Sprintf("it can't be looked up (%s)", why))
			default:
				choices[l.Image] = builds(l.Image, fmt.Sprintf("it wasn't found (%s)", why))
			}
		}
	}
	t.Builds = map[string]BuildChoice{}
	for _, s := range chosen {
		t.Builds[path.Base(s.Name)] = choices[s.Task.Image]
	}
	return nil
}

func builds(image, why string) BuildChoice {
	return BuildChoice{Instead: image, Note: fmt.Sprintf("the image %s is built from your source, because %s: to use "+
		"a published one whenever there is one, set `pull_policy: always`, or to always build it, `pull_policy: build`",
		image, why)}
}

func pulls(image string) BuildChoice {
	return BuildChoice{Note: "the existing image " + image + " is used: to build it instead, set `pull_policy: build`"}
}

// isBuilt reports whether the deployed stack runs a build in place of an image.
func (t *Target) isBuilt(image string) bool {
	return slices.ContainsFunc(spec.Programs(t.Stack).Services, func(s *api.ServiceSpec) bool {
		host, _, _ := strings.Cut(s.Name, "/")
		labels := spec.Find(t.Stack.Services, host).Labels
		return s.Task.GetBuild() != nil && labels[builtLabel+path.Base(s.Name)] == image
	})
}

// names reports whether the deployed stack has an image, even if it has never run.
func (t *Target) names(image string) bool {
	return slices.ContainsFunc(spec.Programs(t.Stack).Services, func(s *api.ServiceSpec) bool {
		return s.Task.GetBuild() == nil && s.Task.GetImage() == image
	})
}

// pulledFor returns the deployed images of those programs that now name an image, unless they are built, or have never
// been known to exist.
func (t *Target) pulledFor(programs []*api.ServiceSpec, image string) (all []string) {
	for _, was := range spec.Programs(t.Stack).Services {
		namesIt := func(s *api.ServiceSpec) bool { return s.Name == was.Name && s.Task.Image == image }
		deployed := was.Task.GetImage()
		if was.Task.GetBuild() == nil && (t.hasSucceeded || deployed != spec.WithoutDigest(deployed)) &&
			slices.ContainsFunc(programs, namesIt) {
			all = append(all, deployed, spec.WithoutDigest(deployed))
		}
	}
	return all
}

// choiceOf returns what a service with both build and image runs.
func (im *importer) choiceOf(s *service) BuildChoice {
	im.buildable = append(im.buildable, s.as)
	choice := im.options.Target.Builds[s.as]
	switch {
	case choice.Note != "":
	case im.options.Deploy && !im.options.Target.OldEngines:
		choice.Note = "`orch deploy` only builds the image if neither the nodes nor its registry have it: to always " +
			"build it, add `pull_policy: build`"
	default:
		choice.Note = "build is left out, as image names what to run: to build it, add `pull_policy: build`"
	}
	return choice
}

// markBuilt records that a service is built in place of an image.
func (im *importer) markBuilt(s *service, image string) {
	cmp.Or(im.byName[s.host], s).setLabel(builtLabel+s.as, image)
}
