package compose

import (
	"cmp"

	"orch/engine/api"
	"orch/engine/spec"
)

// formerly returns the argument `formerly` of the named volume at a path, or nil: the name that Compose gives it in
// Docker, which is its `name`, or PROJECT_KEY (setNameFromKey in compose-go's loader/normalize.go).
func (im *importer) formerly(root []string, definition any) node {
	m := mapOf(definition)
	options := mapOf(m["driver_opts"])
	// Without this name, the project was made from flags or from a Swarm, so Compose has never run it.
	project := im.project.Values["COMPOSE_PROJECT_NAME"]
	if project == "" {
		return nil
	}
	v := &api.VolumeSpec{ // with the fields that CheckFormerly needs
		Name:     objectName(root[1]),
		Formerly: []string{cmp.Or(im.valueOfNode(m["name"]), project+"_"+root[1])},
	}
	v.External, _ = im.external(definition, root[1])
	switch {
	case v.External, options["device"] != nil: // these find their data by themselves
		return nil
	case im.valueOfNode(options["type"]) == "tmpfs":
		return nil
	case spec.CheckFormerly(v) != nil:
		im.note(root, "it doesn't take over the Docker volume %s: to use that, declare it as external", v.Formerly[0])
		return nil
	}
	return list{{value: text(v.Formerly[0])}}
}
