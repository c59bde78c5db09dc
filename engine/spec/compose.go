package spec

import (
	"strings"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// ComposeLabel is the label of a stack that is run from a Compose file. Its value is the project's name.
const ComposeLabel = "compose.project"

// ComposeSemanticsLabel is the label that the Compose importer gives to services. Its name has no dot, because such a
// label would need a grant.
const ComposeSemanticsLabel = "orch-compose"

// HasComposeSemantics reports whether the Compose importer has translated a service, so that its folders and its
// image's VOLUMEs behave as under Compose. It is false for a service that still has the translation of orch 0.1.0.
func HasComposeSemantics(svc *api.ServiceSpec) bool { return svc.Labels[ComposeSemanticsLabel] != "" }

// HasYAMLOrigin reports whether the origin of a stack or a service, which may be a nil pointer, is a YAML file.
// Unlike HasComposeSemantics, it includes what orch 0.1.0 has translated.
func HasYAMLOrigin(s interface{ GetOrigin() string }) bool {
	file, _, _ := strings.Cut(strings.ToLower(s.GetOrigin()), ":")
	return strings.HasSuffix(file, ".yml") || strings.HasSuffix(file, ".yaml")
}

var composeProject = lazyregexp.New(`^[a-z0-9][a-z0-9_-]{0,62}$`)

// IsComposeProject reports whether a service's compose_project may have this value.
func IsComposeProject(name string) bool { return composeProject.MatchString(name) }
