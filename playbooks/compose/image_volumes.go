package compose

// keepKey, if false, gives a service no volumes for the VOLUMEs of its image.
const keepKey = "x-orch-keep-image-volumes"

// checkKeepKey reports a keepKey in the mapping at path that would have no effect.
func (im *importer) checkKeepKey(path []string, m map[string]any) {
	v, has := m[keepKey]
	if !has {
		return
	}
	switch {
	case !isDefinitionIn("services", path):
		im.problem(below(path, keepKey), "%s belongs in a service", keepKey)
	case v != true && v != false:
		im.problem(below(path, keepKey), "%s must be true or false", shown(below(path, keepKey)))
	}
}

// keepImageVolumes gives a service volumes for the VOLUMEs of its image, whose data Compose keeps, too.
func (im *importer) keepImageVolumes(s *service) {
	if s.isSidecar() {
		return
	}
	s.args["keep_image_volumes"] = word("True")
	if s.keys[keepKey] == false {
		s.args["keep_image_volumes"] = word("False")
	}
}
