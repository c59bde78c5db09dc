package compose

import "strings"

// readNetworks attaches a service to the networks that it lists.
func (im *importer) readNetworks(s *service, at []string, v any) {
	names := im.listedNetworks(s)
	for _, name := range names {
		here := below(at, name)
		for key := range im.supportedKeys(here, mapOf(v)[name]) {
			if key != "aliases" { // collectClaims has read those
				im.reportUnhandled(below(here, key))
			}
		}
		if name == "default" && len(names) == 1 {
			im.joinDefaultNetwork(s)
			return
		}
		s.add("networks", im.network(name), im.place(here))
	}
}

// listedNetworks returns the names that a service has under networks.
func (im *importer) listedNetworks(s *service) []string {
	at := below(s.path, "networks")
	all, ok := s.keys["networks"].(map[string]any)
	if !ok {
		all = map[string]any{}
		for _, x := range listOf(s.keys["networks"]) {
			all[im.substitute(at, x)] = nil
		}
	}
	return im.keysInOrder(at, all)
}

// networksOf returns the names of the project's networks that a service is on.
func (im *importer) networksOf(s *service) []string {
	if names := im.listedNetworks(s); len(names) > 0 || !isUnset(s.keys["network_mode"]) {
		return names
	}
	return []string{"default"}
}

// joinDefaultNetwork attaches a service without networks of its own, if the project says more about the default one.
// Otherwise, the playbook needs no argument, because a stack has a default network, too.
func (im *importer) joinDefaultNetwork(s *service) {
	root := []string{"networks", "default"}
	if im.isCustomized(root) {
		s.add("networks", im.network("default"), im.place(root))
		return
	}
	if !im.hasNotedDefaultNetwork { // the notes are made once, not for each service
		im.hasNotedDefaultNetwork = true
		im.noteUnsupportedKeys(root, im.defined(root))
	}
}

// isCustomized reports whether the definition of a network has anything that network() would carry over.
func (im *importer) isCustomized(root []string) bool {
	definition := mapOf(im.defined(root))
	for _, key := range []string{"external", "internal", "attachable", "ipam", "labels"} {
		if !isUnset(definition[key]) {
			return true
		}
	}
	return !isUnset(definition["name"]) && im.steps.composeName(root) != nil
}

// composeName returns the name by which other projects join one of the project's networks, or nil if it has none.
func (im *importer) composeName(root []string) node {
	name := scalar(im.defined(below(root, "name")))
	if plain, known := im.vars.resolve(name); known && plain != "" {
		return name
	}
	return nil
}

func (im *importer) readNetworkMode(s *service, at []string, name string) {
	of, isService := strings.CutPrefix(name, "service:")
	switch {
	case isService && im.byName[of] != nil && of != s.name:
		return // moveSidecars makes it a sidecar of that service
	case isService:
		im.problem(at, "%s shares the network of %q, which isn't in the project", s.name, of)
	case name == "host", name == "none":
		key := "network mode " + name
		if im.objects[key] == nil {
			im.objects[key] = &object{at: im.place(at)}
			im.declare(im.objects[key], name+"_network", "network",
				fn("network", text(name)).with("external", word("True")))
		}
		s.add("networks", im.objects[key].node(), im.place(at))
	case name == "bridge", name == "default":
		im.note(at, "network_mode %s is left out: the service joins the stack's default network", name)
	default:
		im.refuse(at, "orch has no network_mode %q: write service:NAME, or join a network of the stack", name)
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
	for key, v := range im.supportedKeys(root, definition) {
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
			im.addSubnet(c, here, v)
		case "name":
			if !external {
				c.with("compose_name", im.steps.composeName(root))
			}
		default:
			im.reportUnhandled(here)
		}
	}
	im.declare(o, name, "network", c)
	return o.node()
}

// addSubnet adds the first IPv4 subnet of ipam to the call of network().
func (im *importer) addSubnet(c *call, at []string, v any) {
	for key, v := range im.supportedKeys(at, v) {
		if key != "config" {
			continue
		}
		for _, x := range listOf(v) {
			for key, v := range im.supportedKeys(below(at, "config"), x) {
				subnet := im.substitute(below(at, key), v)
				if strings.Contains(subnet, ":") {
					im.note(at, "the subnet %s is left out: networks have IPv4", subnet)
				} else if indexOfArgument(c.parts, "subnet") < 0 {
					c.with("subnet", text(subnet))
				}
			}
		}
	}
}
