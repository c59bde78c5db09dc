package compose

import (
	"path"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// volume returns the volume of a name: the name itself, unless the project says more about it.
func (im *importer) volume(name string) node {
	if o := im.objects["volume "+name]; o != nil {
		return o.node()
	}
	root := []string{"volumes", name}
	o := &object{value: text(objectName(name)), at: im.place(root)}
	im.objects["volume "+name] = o
	definition := im.defined(root)
	external, as := im.external(definition, name)
	volumeName := text(objectName(name))
	hasTemplate := !external && im.vars.hasTaskAttribute(as)
	isPerTask := hasTemplate && !im.isDeployedVolume(objectName(name))
	if isPerTask {
		volumeName += im.templatesIn(as) // so that each task gets its own volume, as in Swarm
		o.value = volumeName
	}
	c := fn("volume", volumeName)
	for key, v := range im.supportedKeys(root, definition) {
		here := below(root, key)
		switch key {
		case "driver":
			if driver := im.substitute(here, v); driver != "local" {
				c.with("driver", text(driver))
			}
		case "driver_opts":
			c.with("options", im.driverOptions(here, definition, v))
		case "external", "name":
			continue // external and formerly read them
		default:
			im.reportUnhandled(here)
		}
	}
	if external { // it exists already, so its driver and options don't apply
		c = fn("volume", as).with("external", word("True"))
	} else if hasTemplate && !isPerTask {
		// Swarm would give each task its own volume, but deployed stacks have their data in the single one.
		im.note(below(root, "name"), "the template in the name of the volume %s has no effect, so tasks don't get "+
			"one each: for separate, empty volumes, put it in the mount, as in %[1]s-{{.Task.Slot}}:/data", name)
	}
	c.with("renamed_from", im.renamedFrom(root, definition))
	if !isPerTask { // such volumes can't share a former one
		c.with("formerly", im.steps.formerly(root, definition))
	}
	c.with("backup", im.backup(root, definition))
	c.with("copies", copiesOf(definition))
	c.with("pin", im.pin(root, definition))
	if len(c.parts) > 1 { // it has more than its name
		im.declare(o, name, "volume", c)
	}
	return o.node()
}

// isDeployedVolume reports whether the stack declares a volume of that name already, or its cluster has one.
func (im *importer) isDeployedVolume(name string) bool {
	_, exists := im.options.Target.Volumes[name]
	return exists || spec.DeclaredVolume(im.options.Target.Stack, name) != nil
}

// templatesIn returns the templates in a name, such as {{.Task.Slot}}, each after a hyphen.
func (im *importer) templatesIn(name text) (suffix text) {
	for _, r := range name {
		if im.vars.hasTaskAttribute(text(r)) {
			suffix += "-" + text(r)
		}
	}
	return suffix
}

// declaredName returns the name that a volume of the project has in the stack.
func (im *importer) declaredName(name string) string {
	if external, as := im.external(im.defined([]string{"volumes", name}), name); external {
		return im.valueOf(as)
	}
	return objectName(name)
}

// driverOptions returns the options of a volume. The relative device of a bind is in the project's folder.
func (im *importer) driverOptions(at []string, definition, v any) node {
	d, _ := im.dict(at, v).(dict)
	if d == nil {
		return nil
	}
	options := map[string]string{}
	for _, p := range d {
		options[string(p.key.(text))] = im.valueOf(p.value.(text))
	}
	i := slices.IndexFunc(d, func(p part) bool { return p.key == text("device") })
	if i < 0 || !api.IsBindVolume(im.valueOf(mapOf(definition)["driver"]), options) {
		return d
	}
	device, isKnown := im.vars.resolve(d[i].value.(text))
	if isKnown && device != "" && !path.IsAbs(device) {
		d[i].value = im.steps.resolveDevice(below(at, "device"), d[i].value.(text))
	}
	return d
}

// resolveDevice returns the path on the node for the relative device of a volume.
func (im *importer) resolveDevice(at []string, device text) text {
	value := im.valueOf(device)
	if !im.options.Target.Local {
		im.note(at, "%s has to exist on the node: create it there, or remove driver_opts", im.onHost(value))
	}
	return im.inFolder(value)
}

// externalTemplate reports whether the project says that volumes whose name has a template exist already.
func (im *importer) externalTemplate(source text) bool {
	for name, definition := range mapOf(im.project.Model["volumes"]) {
		// Each use has its own rune, so texts are compared in their printed form.
		if im.printed(im.taskAttributes(name, nil)) == im.printed(source) {
			external, _ := im.external(definition, name)
			return external
		}
	}
	return false
}
