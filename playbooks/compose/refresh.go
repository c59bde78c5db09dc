package compose

import (
	"strings"

	"orch/internal/spelling"
)

// refreshKey is the hours in which a service may get newer images, or a mapping with the arguments of refresh().
const refreshKey = "x-orch-refresh"

// checkRefreshKey reports a refreshKey in the mapping at path that is misplaced or misspelled. If it were ignored like
// other extensions, its owner would wait for patches that never come.
func (im *importer) checkRefreshKey(path []string, m map[string]any) {
	inService := isDefinitionIn("services", path)
	if _, has := m[refreshKey]; has {
		if !inService {
			im.problem(below(path, refreshKey), "%s belongs in a service", refreshKey)
		}
		im.names.reserve("refresh") // the variable of a service with that name would hide the builtin
	}
	if !inService {
		return
	}
	for _, key := range im.keysInOrder(path, m) {
		name, isOurs := strings.CutPrefix(strings.ToLower(key), "x-orch-")
		if isOurs && key != refreshKey && spelling.Nearest(name, []string{"refresh"}) != "" {
			im.problem(below(path, key), "orch doesn't know the key %q; did you mean %q?", key, refreshKey)
		}
	}
}

// readRefresh sets the argument `refresh` of a service.
func (im *importer) readRefresh(s *service) {
	v, has := s.keys[refreshKey]
	if !has || v == nil || v == false { // an override file may turn it off
		return
	}
	at := below(s.path, refreshKey)
	given := mapOf(v)
	if hours, isText := v.(text); isText {
		given = map[string]any{"hours": hours}
	}
	switch {
	case s.isSidecar():
		im.problem(at, "%s belongs in the service whose network this one shares, and then applies to both", refreshKey)
		return
	case s.isJob:
		im.problem(at, "a one-off service can't have %s: it gets a newer image with the services that have its tag",
			refreshKey)
		return
	case given["hours"] == nil:
		im.problem(at, `%s must be hours such as "Tue-Thu 03:00-05:00", or a mapping with the key hours`, shown(at))
		return
	}
	c := fn("refresh", scalar(given["hours"]))
	for _, key := range im.keysInOrder(at, given) {
		switch key {
		case "hours":
			continue // it is the first argument
		case "min_age":
			c.with(key, scalar(given[key]))
		default:
			im.problem(below(at, key), "%s has no key %q: use hours or min_age", refreshKey, key)
		}
	}
	s.args["refresh"] = c
	s.recordPlaces(im.place(at))
}
