package compose

import "orch/engine/api"

// copiesKey chooses between one copy of some data and a copy on each node. It may be set for a volume, or for a mount
// that names none.
const copiesKey = "x-orch-copies"

// copiesOf returns the argument `copies` for the definition of a volume or a mount, or nil.
func copiesOf(definition any) node {
	if v, set := mapOf(definition)[copiesKey]; set {
		return scalar(v)
	}
	return nil
}

// unnamedVolume returns the volume for an anonymous one or a path of the project. Any mount of that path may choose.
func (im *importer) unnamedVolume(name string, m mounted) node {
	for _, s := range im.services {
		for _, x := range listOf(s.node["volumes"]) {
			if m.copies == nil && m.path != "" && copiesOf(x) != nil && im.mounted(s, x).path == m.path {
				m.copies = copiesOf(x)
			}
		}
	}
	if m.copies == nil {
		return text(name)
	}
	return fn("volume", text(name)).with("copies", m.copies)
}

// checkCopiesKey reports a copiesKey in the mapping at path that would have no effect.
func (im *importer) checkCopiesKey(path []string, m map[string]any) {
	v, has := m[copiesKey]
	inMount := len(path) == 4 && path[0] == "services" && path[2] == "volumes" &&
		(m["type"] == "bind" || m["type"] == "volume" && m["source"] == nil)
	switch at := below(path, copiesKey); {
	case !has:
	case !inMount && (len(path) != 2 || path[0] != "volumes"):
		im.problem(at, "%s belongs in a volume's definition, or in the mount of a path or an anonymous volume",
			copiesKey)
	case v != api.CopiesOne && v != api.CopiesPerNode:
		im.problem(at, "%s must be one or per_node", shown(at))
	}
}
