package compose

import "strings"

// object is a network, a volume, a config or a dict that the playbook declares before the services.
type object struct {
	ident    string
	value    node
	comments []string
	at       Place
}

// declare gives an object a variable of its own.
func (im *importer) declare(o *object, name, kind string, value node) {
	o.value = value
	o.ident = im.names.pick(name, kind)
	im.made = append(im.made, o)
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
	case map[string]any:
		if x["name"] != nil {
			as = scalar(x["name"])
		}
		return true, as
	}
	return false, as
}

// noteUnusedObjects makes notes of what no service uses.
func (im *importer) noteUnusedObjects() {
	for _, kind := range []string{"networks", "volumes", "secrets", "configs"} {
		for _, name := range im.keysInOrder([]string{kind}, mapOf(im.model[kind])) {
			one := strings.TrimSuffix(kind, "s")
			used := im.objects[one+" "+name] != nil || im.objects["used "+one+" "+name] != nil
			isImplicit := kind == "networks" && name == "default" // services are on it without naming it
			if !used && !isImplicit {
				im.note([]string{kind, name}, "%s %s is left out: no service uses it", one, name)
			}
		}
	}
}
