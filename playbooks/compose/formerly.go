package compose

import (
	"cmp"

	"orch/engine/api"
	"orch/engine/spec"
)

// formerly returns the argument `formerly` of the named volume at a path, or nil: the name that Compose gives it in
// Docker, which is its `name`, or PROJECT_KEY (setNameFromKey in compose-go's loader/normalize.go).
func (im *importer) formerly(root []string, definition any) node {
	m, _ := definition.(map[string]any)
	options, _ := m["driver_opts"].(map[string]any)
	// Without this name, the project was made from flags or from a Swarm, so Compose has never run it.
	project := im.project.Values["COMPOSE_PROJECT_NAME"]
	if project == "" {
		return nil
	}
	v := &api.VolumeSpec{
		Name: objectName(root[1]), Driver: im.withDefaults(m["driver"]), Unpinned: im.pin(root, definition) != nil,
		Options:  map[string]string{"type": im.withDefaults(options["type"])},
		Formerly: []string{cmp.Or(im.withDefaults(m["name"]), project+"_"+root[1])},
	}
	v.External, _ = im.external(definition, root[1])
	switch deployed := spec.DeclaredVolume(im.options.Target.Stack, v.Name); {
	case v.External, options["device"] != nil: // these find their data by themselves
		return nil
	case deployed != nil && !deployed.External && len(deployed.Formerly) == 0: // its release stays unchanged
		return nil
	case spec.CheckFormerly(v) != nil:
		im.note(root, "it doesn't take over the Docker volume %s: to use that, declare it as external", v.Formerly[0])
		return nil
	}
	return list{{value: text(v.Formerly[0])}}
}
