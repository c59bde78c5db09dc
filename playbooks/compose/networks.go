package compose

import "strings"

// networks reads networks and network_mode.
func (im *importer) networks(s *service, at []string, v any) {
	if at[len(at)-1] == "network_mode" {
		im.networkMode(s, at, im.fixed(at, v))
		return
	}
	names := im.listedNetworks(s)
	for _, name := range names {
		here := below(at, name)
		for key, v := range im.each(here, mapOf(v)[name]) {
			if key != "aliases" {
				im.forgotten(below(here, key), v)
			}
		}
		if name == "default" && len(names) == 1 {
			im.defaultNetwork(s)
			return
		}
		s.lists["networks"] = append(s.lists["networks"], part{value: im.network(name), at: im.place(here)})
	}
}

// listedNetworks returns the names that a service has under networks.
func (im *importer) listedNetworks(s *service) []string {
	at := below(s.path, "networks")
	all, ok := s.node["networks"].(map[string]any)
	if !ok {
		all = map[string]any{}
		for _, x := range listOf(s.node["networks"]) {
			all[im.fixed(at, x)] = nil
		}
	}
	return im.sorted(at, all)
}

// networksOf returns the names of the project's networks that a service is on.
func (im *importer) networksOf(s *service) []string {
	if names := im.listedNetworks(s); len(names) > 0 || !unset(s.node["network_mode"]) {
		return names
	}
	return []string{"default"}
}

// defaultNetwork attaches a service without networks of its own, if the project says more about the default one.
func (im *importer) defaultNetwork(s *service) {
	path := []string{"networks", "default"}
	definition, _ := im.defined(path).(map[string]any)
	for _, key := range []string{"external", "internal", "attachable", "ipam", "labels", "name"} {
		if !unset(definition[key]) && (key != "name" || im.composeName(path) != nil) {
			s.lists["networks"] = append(s.lists["networks"], part{value: im.network("default"), at: im.place(path)})
			return
		}
	}
	if key := "notes on the default network"; im.objects[key] == nil {
		im.objects[key] = &object{}
		for range im.each(path, definition) { // it makes notes of what has no counterpart
		}
	}
}

// composeName returns the name by which other projects join one of the project's networks, or nil if it has none.
func (im *importer) composeName(root []string) node {
	name, at := scalar(mapOf(im.defined(root))["name"]), below(root, "name")
	switch plain, known := im.vars.resolve(name); {
	case !known:
		im.note(at, "%s has no value, so other projects can't join the network by this name", im.vars.source(name))
	case plain != "" && !im.defersStack(at, "other projects can't join the network by this name"):
		return name
	}
	return nil
}

func (im *importer) networkMode(s *service, at []string, name string) {
	of, isService := strings.CutPrefix(name, "service:")
	switch {
	case isService && im.byName[of] != nil && of != s.name:
	case isService:
		im.problem(at, "%s shares the network of %q, which isn't in the project", s.name, of)
	case name == "host", name == "none":
		key := "network mode " + name
		if im.objects[key] == nil {
			im.objects[key] = &object{at: im.place(at)}
			im.declare(im.objects[key], name+"_network", "network",
				fn("network", text(name)).with("external", word("True")))
		}
		s.lists["networks"] = append(s.lists["networks"], part{value: im.objects[key].node(), at: im.place(at)})
	case name == "bridge", name == "default":
		im.note(at, "network_mode %s is left out: the service joins the stack's default network", name)
	default:
		im.todo(at, "network_mode %q: join a network of the stack", name)
	}
}

// network returns the variable of a network.
func (im *importer) network(name string) node {
	if o := im.objects["network "+name]; o != nil {
		return o.node()
	}
	root := []string{"networks", name}
	definition := im.defined(root)
	external, as := im.external(definition, name)
	if !external {
		as = text(objectName(name))
	}
	o := &object{at: im.place(root)}
	im.objects["network "+name] = o
	c := fn("network", as)
	for key, v := range im.each(root, definition) {
		here := below(root, key)
		switch key {
		case "external":
			c.with(key, boolean(external))
		case "internal":
			if !external {
				c.with(key, im.bool(here, v))
			}
		case "attachable":
			if !external {
				c.with("shared", im.bool(here, v))
			}
		case "labels":
			c.with(key, im.dict(here, v))
		case "ipam":
			im.subnet(c, here, v)
		case "name":
			if !external {
				c.with("compose_name", im.composeName(root))
			}
		default:
			im.forgotten(here, v)
		}
	}
	im.declare(o, name, "network", c)
	return o.node()
}

func (im *importer) subnet(c *call, at []string, v any) {
	for key, v := range im.each(at, v) {
		if key != "config" {
			continue
		}
		for _, x := range listOf(v) {
			for key, v := range im.each(below(at, "config"), x) {
				subnet := im.fixed(below(at, key), v)
				if strings.Contains(subnet, ":") {
					im.note(at, "the subnet %s is left out: networks have IPv4", subnet)
				} else if len(c.parts) == 0 || c.parts[len(c.parts)-1].name != "subnet" {
					c.with("subnet", text(subnet))
				}
			}
		}
	}
}
