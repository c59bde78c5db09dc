package compose

import (
	"cmp"
	"net/netip"
	"regexp"
	"slices"
	"strings"
)

// claim is a name by which Docker's DNS knows a service.
type claim struct {
	name string
	of   *service
	at   []string
	// partial is set if Docker gives the name only to some of the clients that reach the service: to the one with the
	// link, or to those on some of its networks. orch gives an alias to all of them.
	partial bool
}

var aliasName = regexp.MustCompile(`^[a-z0-9_]([a-z0-9_.-]{0,251}[a-z0-9_])?$`)

// aliases gives each service the other names that it has under Compose. As in Docker, a name that several services
// share resolves to all of them.
func (im *importer) aliases() {
	var claims []claim
	owners := map[string]*service{} // by name in the stack
	for _, s := range im.services {
		claims = append(claims, im.claims(s)...)
		if s.host == "" {
			owners[s.as] = s
		}
	}
	im.claimed = claims
	type pairing struct {
		name string
		of   *service
	}
	first, shared, whole := map[string]*service{}, map[string]bool{}, map[pairing]bool{}
	for _, c := range claims {
		first[c.name] = cmp.Or(first[c.name], c.of)
		shared[c.name] = shared[c.name] || first[c.name] != c.of
		whole[pairing{c.name, c.of}] = whole[pairing{c.name, c.of}] || !c.partial
	}
	done := map[pairing]bool{}
	for _, c := range claims {
		key := pairing{c.name, c.of}
		switch owner := owners[c.name]; {
		case done[key], owner == c.of:
		case c.of.job:
			im.note(c.at, "a job has no aliases, so other services can't reach it by its other names")
		case !aliasName.MatchString(c.name) || isAddress(c.name):
			im.note(c.at, "%q isn't a valid DNS name, so it doesn't resolve: use %s", c.name, c.of.as)
		case owner != nil:
			im.todo(c.at, "the name %q resolves only to the service %s: use %s to reach %s",
				c.name, owner.name, c.of.as, c.of.name)
		case shared[c.name] && !whole[key] && !slices.Contains(im.earlier(c.of.as).GetAliases(), c.name):
			im.todo(c.at, "the name %q means different services for different clients, so %s doesn't get it: use %s",
				c.name, c.of.name, c.of.as)
		case im.holdsBackAlias(c, first[c.name] == c.of):
			im.note(c.at, "%s only gets the name %q with the stack's next change, as an earlier version of orch "+
				"deployed it", c.of.as, c.name)
			continue // an alias on a network may claim it, too
		default:
			c.of.lists["aliases"] = append(c.of.lists["aliases"], part{value: text(c.name), at: im.place(c.at)})
		}
		done[key] = true
	}
	im.keepOrderOfAliases()
}

// claims returns the names that the definition of s gives to s, and to the services that it links to. Those of a
// sidecar go to its service, whose network it shares.
func (im *importer) claims(s *service) (all []claim) {
	add := func(of *service, name text, at []string, partial bool) {
		of = cmp.Or(im.byName[of.host], of)
		plain, known := im.vars.resolve(name)
		used := im.vars.used(name)
		switch {
		case name == "", hasNoNames(of):
		case slices.ContainsFunc(used, func(u use) bool { return u.v.task }):
			im.note(at, "other tasks can't resolve a name that differs from task to task: use SLOT.%s", of.as)
		case !known:
			im.note(at, "%s has no value, so other services can't resolve this name: set it in .env",
				im.vars.source(name))
		case plain != "":
			if len(used) > 0 {
				im.note(at, "the alias %q doesn't follow the param %s", plain, used[0].v.name)
			}
			all = append(all, claim{strings.ToLower(plain), of, at, partial})
		}
	}
	if !s.job {
		add(s, text(s.name), s.path, false)
	}
	if s.host != "" {
		add(s, text(s.as), s.path, false)
	}
	for _, key := range []string{"container_name", "hostname"} {
		add(s, scalar(s.node[key]), below(s.path, key), false)
	}
	at := below(s.path, "networks")
	networks, _ := s.node["networks"].(map[string]any)
	for _, name := range im.sorted(at, networks) {
		for _, alias := range aliasesOn(networks[name]) {
			partial := false
			for _, other := range networks {
				partial = partial || !slices.Contains(aliasesOn(other), alias)
			}
			add(s, alias, below(below(at, name), "aliases"), partial)
		}
	}
	for _, link := range listOf(s.node["links"]) {
		if of, alias, ok := strings.Cut(string(scalar(link)), ":"); ok && im.byName[of] != nil {
			add(im.byName[of], text(alias), below(s.path, "links"), true)
		}
	}
	return all
}

// aliasesOn returns the aliases in an entry of a service's networks.
func aliasesOn(network any) (all []text) {
	for _, alias := range listOf(mapOf(network)["aliases"]) {
		all = append(all, scalar(alias))
	}
	return all
}

func isAddress(s string) bool {
	_, err := netip.ParseAddr(s)
	return err == nil
}

// extraHosts reads a mapping, or a list of NAME=ADDRESS or NAME:ADDRESS.
func (im *importer) extraHosts(at []string, v any) node {
	var all dict
	seen := map[text]bool{}
	add := func(name, address text, at []string) {
		if seen[name] {
			im.note(at, "only the first address of %s counts", im.vars.source(name))
			return
		}
		seen[name] = true
		address = text(strings.Trim(string(address), "[]"))
		all = append(all, part{key: name, value: address, at: im.place(at)})
	}
	for _, name := range im.sorted(at, mapOf(v)) {
		for _, a := range listOf(mapOf(v)[name]) {
			add(text(name), scalar(a), below(at, name))
		}
	}
	list, _ := v.([]any)
	for i, x := range list {
		line := string(scalar(x))
		if cut := strings.IndexAny(line, "=:"); cut > 0 {
			add(text(line[:cut]), text(line[cut+1:]), below(at, string(number(i))))
		}
	}
	return all
}
