package compose

import "strings"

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

// definitionKey names a definition in a section of the project, such as volumes.
type definitionKey struct{ section, name string }

// noteUnusedObjects makes notes of what no service uses.
func (im *importer) noteUnusedObjects() {
	for _, section := range []string{"networks", "volumes", "secrets", "configs"} {
		for _, name := range im.keysInOrder([]string{section}, mapOf(im.model[section])) {
			isImplicit := section == "networks" && name == "default" // services are on it without naming it
			if im.isUsed[definitionKey{section, name}] || isImplicit {
				continue
			}
			at := []string{section, name}
			if section == "volumes" && hasBackupKey(im.defined(at)) {
				im.note(at, "volume %s is left out: no service uses it, so its %s backs up nothing; for a folder, "+
					"put the key in its mount, written as %s", name, backupKey, backupMountExample)
				continue
			}
			im.note(at, "%s %s is left out: no service uses it", strings.TrimSuffix(section, "s"), name)
		}
	}
}
