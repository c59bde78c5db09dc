package compose

// renamedKey, in a volume's definition, is the volume's previous key.
const renamedKey = "x-orch-renamed-from"

// checkRenamedKey reports a renamedKey in the mapping at path that would have no effect.
func (im *importer) checkRenamedKey(path []string, m map[string]any) {
	if _, has := m[renamedKey]; has && !isDefinitionIn("volumes", path) {
		im.problem(below(path, renamedKey), "%s belongs in a volume's definition, under volumes at the top of the file",
			renamedKey)
	}
}

// renamedFrom returns the argument `renamed_from` of the named volume at a path, or nil.
func (im *importer) renamedFrom(root []string, definition any) node {
	v, has := mapOf(definition)[renamedKey]
	if !has {
		return nil
	}
	if t, _ := v.(text); im.valueOf(t) != "" {
		return text(objectName(im.substitute(below(root, renamedKey), v)))
	}
	im.problem(below(root, renamedKey), "%s must be the volume's previous name", renamedKey)
	return nil
}
