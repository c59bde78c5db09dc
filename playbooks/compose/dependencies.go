package compose

import (
	"slices"
	"strings"
)

// readDependencies reads depends_on and links.
func (im *importer) readDependencies(s *service, at []string, v any) {
	conditions, ok := v.(map[string]any)
	if !ok {
		conditions = map[string]any{}
		for _, x := range listOf(v) {
			name, _, _ := strings.Cut(string(scalar(x)), ":")
			conditions[name] = nil
		}
	}
	for _, name := range im.keysInOrder(at, conditions) {
		on := im.byName[name]
		here := below(at, name)
		until := im.waitFunction(here, conditions[name])
		switch {
		case on == nil:
			if mapOf(conditions[name])["required"] != false {
				im.problem(here, "%s depends on %q, which isn't in the project", s.name, name)
			}
			continue
		case on.replaced:
			continue // the nodes serve the routes
		case on.isSidecar() && im.byName[on.sidecarOf] != nil:
			on = im.byName[on.sidecarOf] // a sidecar starts with its service
		}
		if on == s || slices.Contains(s.needs, on.name) {
			continue
		}
		if until == "ready" && on.isJob { // a job has no health check
			until = "done"
		}
		s.needs = append(s.needs, on.name)
		var wait node = fn(until, word(on.ident))
		if cond := on.runs(); cond != nil {
			wait = onlyIf(cond, wait)
		}
		s.add("depends_on", wait, im.place(here))
	}
}

// waitFunction returns the function of a playbook for an entry of depends_on: started, ready or done.
func (im *importer) waitFunction(at []string, dependency any) string {
	until := "started"
	for key, v := range im.supportedKeys(at, dependency) {
		if key != "condition" {
			continue // the caller reads `required`
		}
		switch condition := im.substitute(below(at, key), v); condition {
		case "service_started":
			until = "started"
		case "service_healthy":
			until = "ready"
		case "service_completed_successfully":
			until = "done"
		default:
			im.problem(below(at, key), "there is no condition %q", condition)
		}
	}
	return until
}
