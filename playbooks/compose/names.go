package compose

import (
	"slices"

	"orch/engine/spec"
)

// composeNames gives a service the names that it has under Compose, and lets them lead to its tasks whether or not they
// are healthy.
func (im *importer) composeNames(s *service) {
	if s.host != "" {
		return // a sidecar is reached by the names of its service
	}
	at, isExternal := im.externalNetworkOf(s)
	isDeferred := isExternal && im.defersTask(s, at, "no names of containers resolve on this external network")
	if im.defersStack(s.path, "") {
		return
	}
	if !isDeferred && !hasNoNames(s) {
		s.args["compose_project"] = text(im.composeProject())
	}
	if check, _ := s.args["health"].(*call); !s.job && (check == nil || check.fn != "health.none") {
		s.args["serve_unready"] = word("True")
	}
}

// composeProject returns the name with which Compose starts the names of the project's containers and networks.
func (im *importer) composeProject() string {
	if name := im.project.Name; spec.IsComposeProject(name) && StackName(name) == im.stack() {
		return name
	}
	return im.stack()
}

// externalNetworkOf returns the path of the first external network of a service that the engine has to look up.
func (im *importer) externalNetworkOf(s *service) (at []string, found bool) {
	for _, name := range im.networksOf(s) {
		at := []string{"networks", name}
		if isExternal, as := im.external(im.defined(at), name); isExternal && spec.HasDockerNames(im.current(as)) {
			return at, true
		}
	}
	return nil, false
}

// hasNoNames reports whether a service's network_mode keeps it off all networks on which names resolve.
func hasNoNames(s *service) bool {
	return slices.Contains([]string{"host", "none"}, string(scalar(s.node["network_mode"])))
}
