package compose

// keepKey, if false, gives a service no volumes for the VOLUMEs of its image.
const keepKey = "x-orch-keep-image-volumes"

// checkKeepKey reports a keepKey in the mapping at path that would have no effect.
func (im *importer) checkKeepKey(path []string, m map[string]any) {
	switch v, has := m[keepKey]; {
	case !has:
	case len(path) != 2 || path[0] != "services":
		im.problem(below(path, keepKey), "%s belongs in a service", keepKey)
	case v != true && v != false:
		im.problem(below(path, keepKey), "%s must be true or false", shown(below(path, keepKey)))
	}
}
