package compose

// object is a network, a volume, a config or a dict that the playbook declares before the services.
type object struct {
	ident    string // its variable; "": services repeat its value, as for a volume that only has a name
	value    node
	comments []string
	at       Place
}

// declare gives an object a variable of its own.
func (im *importer) declare(o *object, name, kind string, value node) {
	o.value = value
	o.ident = im.names.pick(name, kind)
	im.declared = append(im.declared, o)
}

// node returns how services refer to an object.
func (o *object) node() node {
	if o.ident == "" {
		return o.value
	}
	return word(o.ident)
}

// external reports whether a definition is that of an object outside the project, and its name there.
func (im *importer) external(definition any, name string) (bool, text) {
	m := mapOf(definition)
	as := text(name)
	if m["name"] != nil {
		as = scalar(m["name"])
	}
	switch x := m["external"].(type) {
	case bool:
		return x, as
	case text:
		return x == "true", as
	case map[string]any: // the deprecated form `external: {name: NAME}`
		if x["name"] != nil {
			as = scalar(x["name"])
		}
		return true, as
	}
	return false, as
}

// checkUnusedVolumes refuses a backup of a volume that no service uses, as its owner would rely on it.
func (im *importer) checkUnusedVolumes() {
	for _, name := range im.keysInOrder([]string{"volumes"}, mapOf(im.model["volumes"])) {
		at := []string{"volumes", name}
		isUsed := im.objects["volume "+name] != nil
		if !isUsed && !isUnset(mapOf(im.defined(at))[backupKey]) {
			im.refuse(at, "no service uses it, so its %s backs up nothing: remove the key, or for a folder, put it in "+
				"the mount, written as %s", backupKey, backupMountExample)
		}
	}
}
