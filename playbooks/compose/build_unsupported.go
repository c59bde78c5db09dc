package compose

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// A service whose build orch can't do runs the image that its owner has built or pushed. If there is none, its tasks
// could only fail, or pull a stranger's image under the name that Compose makes up.

// UnsupportedBuild is a build that orch can't do.
type UnsupportedBuild struct {
	Service   string // or sidecar, by its name in the stack
	Place     Place
	Reason    string // completes "its image can't be built, as", and ends with how to change that
	MadeUpTag string // the name that Compose gives the image; "": the service has its own
}

// RefuseMissingImages returns an *Error if next needs the image of an unsupported build, and neither a node nor a
// registry has it. lookUp is as for ChooseBuilds. Nothing is refused while a node that may have the image is silent.
func (t *Target) RefuseMissingImages(
	next *api.StackSpec, builds []UnsupportedBuild, lookUp func(*api.StackSpec) ([]*api.ImageLookup, error),
) error {
	programs := spec.Programs(next).Services
	all := &Error{}
	for _, b := range builds {
		i := slices.IndexFunc(programs, func(s *api.ServiceSpec) bool { return path.Base(s.Name) == b.Service })
		if i < 0 || !t.needsUnbuiltImage(next, programs[i], b) {
			continue
		}
		program := programs[i]
		text, err := t.describeMissingImage(program, b, func(pull string) (*api.ImageLookup, error) {
			query := []*api.ServiceSpec{imageQuery(program, pull)}
			found, err := lookUp(&api.StackSpec{Name: next.Name, Services: query})
			if len(found) == 0 {
				return &api.ImageLookup{}, err
			}
			return found[0], err
		})
		if err != nil {
			return err
		}
		if text != "" {
			text = fmt.Sprintf("%s: its image can't be built, as %s. %s", b.Service, b.Reason, text)
			all.Problems = append(all.Problems, Note{Place: b.Place, Text: text})
		}
	}
	if len(all.Problems) == 0 {
		return nil
	}
	all.Sort()
	return all
}

// needsUnbuiltImage reports whether a program of next would start tasks on an image in place of a build, which isn't
// known to exist.
func (t *Target) needsUnbuiltImage(next *api.StackSpec, program *api.ServiceSpec, b UnsupportedBuild) bool {
	image := program.Task.Image
	if b.MadeUpTag != "" && image != b.MadeUpTag {
		return false // a param names another image
	}
	host, _, _ := strings.Cut(program.Name, "/")
	if s := spec.Find(next.Services, host); s.Mode == api.ModeReplicated && s.Replicas == 0 && s.Autoscale == nil {
		return false
	}
	if t.IsStopped {
		return true // its releases succeed without tasks, so they don't show that the image has ever existed
	}
	return !slices.Contains(t.pulledFor([]*api.ServiceSpec{program}, image), image)
}

// describeMissingImage says that the image of a program is missing and how to supply it, or returns "" if it may exist.
func (t *Target) describeMissingImage(
	program *api.ServiceSpec, b UnsupportedBuild, lookUp func(pull string) (*api.ImageLookup, error),
) (string, error) {
	image := program.Task.Image
	onNodes, err := lookUp(api.PullNever)
	if err != nil || !onNodes.Absent {
		return "", err
	}
	if b.MadeUpTag != "" {
		return fmt.Sprintf("No available node has the image %s either. To supply it yourself, run `docker compose "+
			"build` on the node, or name it with `image:` and push it to a registry", image), nil
	}
	if program.Task.Pull == api.PullNever {
		return fmt.Sprintf("No available node has the image %s either, which is never pulled. To supply it yourself, "+
			"run `docker compose build` on the node", image), nil
	}
	inRegistry, err := lookUp(program.Task.Pull)
	if err != nil || inRegistry.Problem == "" {
		return "", err
	}
	// Docker Hub denies access to what doesn't exist, so any failure counts. But somebody has pushed the images of a
	// service that runs a pulled one, and a slow registry must not stop the next.
	if !inRegistry.Absent && len(t.pulledFor([]*api.ServiceSpec{program}, image)) > 0 {
		return "", nil
	}
	return fmt.Sprintf("No available node has the image %s either, and it can't be pulled (%s). To supply it "+
		"yourself, run `docker compose build` on the node, or build and push it", image, inRegistry.Problem), nil
}
