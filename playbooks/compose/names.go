package compose

import (
	"slices"

	"orch/engine/spec"
)

// setComposeNames gives a service the names that it has under Compose, and lets them lead to its tasks whether or not
// they are healthy.
func (im *importer) setComposeNames(s *service) {
	if !hasNoNames(s) {
		s.args["compose_project"] = text(im.composeProject())
	}
	check, _ := s.args["health"].(*call)
	mayHaveCheck := check == nil || check.fn != "health.none" // without one in the file, the image's applies
	if !s.isJob && mayHaveCheck {
		s.args["serve_unready"] = word("True")
	}
}

// composeProject returns the name with which Compose starts the names of the project's containers and networks.
func (im *importer) composeProject() string {
	// The project's name may have underscores, which the stack's lacks. But a stack that is named differently is a
	// project of its own, as with `docker compose -p`.
	if name := im.project.Name; spec.IsComposeProject(name) && StackName(name) == im.steps.stackName() {
		return name
	}
	return im.steps.stackName()
}

// hasNoNames reports whether a service's network_mode keeps it off all networks on which names resolve.
func hasNoNames(s *service) bool {
	return slices.Contains([]string{"host", "none"}, string(scalar(s.keys["network_mode"])))
}
