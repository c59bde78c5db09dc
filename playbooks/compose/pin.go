package compose

// pinKey, if false, says that data is the same on every node, so that it ties no task to one. It may be set for a
// volume, for a mount of a host's path, or for all such mounts of a service or of the project.
const pinKey = "x-orch-pin"

// pin returns the argument `pin` for what is at a path: False, or nil. The key that is nearest to it counts.
func (im *importer) pin(path []string, own any) node {
	for _, v := range []any{own, im.defined(path[:2]), im.model} {
		if pinned, set := mapOf(v)[pinKey].(bool); set && !pinned {
			return word("False")
		} else if set || path[0] == "volumes" {
			break
		}
	}
	return nil
}

// checkPinKey reports a pinKey in the mapping at path that would have no effect.
func (im *importer) checkPinKey(path []string, m map[string]any) {
	v, has := m[pinKey]
	_, isBool := v.(bool)
	inMount := len(path) == 4 && path[0] == "services" && path[2] == "volumes" && m["type"] == "bind"
	switch at := below(path, pinKey); {
	case !has:
	case len(path) != 0 && !inMount && (len(path) != 2 || path[0] != "services" && path[0] != "volumes"):
		im.problem(at, "%s belongs in a volume's definition, a mount of type bind, a service, "+
			"or at the top of the file", pinKey)
	case !isBool:
		im.problem(at, "%s must be true or false", shown(at))
	}
}
