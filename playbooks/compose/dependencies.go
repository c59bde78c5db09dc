package compose

import (
	"slices"
	"strings"
)

// readDependencies reads depends_on and links.
func (im *importer) readDependencies(s *service, at []string, v any) {
	dependencies := dependenciesByName(v)
	for _, name := range im.keysInOrder(at, dependencies) {
		here := below(at, name)
		until := im.waitFunction(here, dependencies[name])
		isOptional := mapOf(dependencies[name])["required"] == false
		if needed := im.byName[name]; needed != nil {
			im.addDependency(s, needed, until, here)
		} else if !isOptional {
			im.problem(here, "%s depends on %q, which isn't in the project", s.name, name)
		}
	}
}

// dependenciesByName returns a mapping, which it makes from a list of SERVICE or, in links, SERVICE:ALIAS.
func dependenciesByName(v any) map[string]any {
	if byName, isMapping := v.(map[string]any); isMapping {
		return byName
	}
	byName := map[string]any{}
	for _, x := range listOf(v) {
		name, _, _ := strings.Cut(string(scalar(x)), ":")
		byName[name] = nil
	}
	return byName
}

// addDependency lets s wait for another service. until is the result of waitFunction.
func (im *importer) addDependency(s, needed *service, until string, at []string) {
	if needed.replaced {
		return // it is Traefik, whose routes the nodes serve
	}
	needed = im.mainService(needed) // a sidecar starts with its main service
	if needed == s {
		return // it depends on its own sidecar
	}
	if slices.Contains(s.needs, needed.name) {
		return // as when both links and depends_on name it
	}
	if until == "ready" && needed.isJob { // a job has no health check
		until = "done"
	}
	s.needs = append(s.needs, needed.name)
	var wait node = fn(until, word(needed.ident))
	if cond := needed.profileCondition(); cond != nil { // nobody waits for a service whose profile is off
		wait = onlyIf(cond, wait)
	}
	s.add("depends_on", wait, im.place(at))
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
