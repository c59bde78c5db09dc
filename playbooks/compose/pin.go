package compose

// pinKey, if false, says that data is the same on every node, so that it ties no task to one. It may be set for a
// volume, for a mount of a host's path, or for all such mounts of a service or of the project.
const pinKey = "x-orch-pin"

// pin returns the argument `pin` for what is at a path: False, or nil. The key that is nearest to it counts.
func (im *importer) pin(path []string, own any) node {
	scopes := []any{own}
	if path[0] != "volumes" { // a mount inherits the key from its service and the project, but a volume doesn't
		scopes = append(scopes, im.defined(path[:2]), im.model)
	}
	for _, scope := range scopes {
		switch mapOf(scope)[pinKey] {
		case false:
			return word("False")
		case true:
			return nil
		}
	}
	return nil
}

// checkPinKey reports a pinKey in the mapping at path that would have no effect.
func (im *importer) checkPinKey(path []string, m map[string]any) {
	v, has := m[pinKey]
	if !has {
		return
	}
	_, isBool := v.(bool)
	atTop := len(path) == 0
	inBind := isMountPath(path) && m["type"] == "bind"
	inDefinition := isDefinitionIn("services", path) || isDefinitionIn("volumes", path)
	at := below(path, pinKey)
	switch {
	case !atTop && !inBind && !inDefinition:
		im.problem(at, "%s belongs in a volume's definition, a mount of type bind, a service, "+
			"or at the top of the file", pinKey)
	case !isBool:
		im.problem(at, "%s must be true or false", shown(at))
	}
}
