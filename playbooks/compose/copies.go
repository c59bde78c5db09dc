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

// unnamedVolume returns the volume for an anonymous one or a path of the project. Any mount of that path may set its
// copiesKey and its backupKey.
func (im *importer) unnamedVolume(name string, m mounted) node {
	copies := m.copies
	if copies == nil && m.path != "" {
		copies = im.copiesOfPath(m.path)
	}
	backup := im.backupOfMount(m)
	if copies == nil && backup == nil {
		return text(name)
	}
	return fn("volume", text(name)).with("backup", backup).with("copies", copies)
}

// copiesOfPath returns the argument `copies` from the first mount of a project's path that has copiesKey, or nil.
func (im *importer) copiesOfPath(projectPath string) node {
	for _, s := range im.services {
		for _, x := range listOf(s.keys["volumes"]) {
			if copies := copiesOf(x); copies != nil && im.parseMount(s, x).path == projectPath {
				return copies
			}
		}
	}
	return nil
}

// checkCopiesKey reports a copiesKey in the mapping at path that would have no effect.
func (im *importer) checkCopiesKey(path []string, m map[string]any) {
	v, has := m[copiesKey]
	if !has {
		return
	}
	isAnonymous := m["type"] == "volume" && m["source"] == nil
	inUnnamedMount := isMountPath(path) && (m["type"] == "bind" || isAnonymous)
	at := below(path, copiesKey)
	switch {
	case !inUnnamedMount && !isDefinitionIn("volumes", path):
		im.problem(at, "%s belongs in a volume's definition, or in the mount of a path or an anonymous volume",
			copiesKey)
	case v != api.CopiesOne && v != api.CopiesPerNode:
		im.problem(at, "%s must be one or per_node", shown(at))
	}
}
