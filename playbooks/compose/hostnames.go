package compose

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"orch/internal/lazyregexp"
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

var aliasName = lazyregexp.New(`^[a-z0-9_]([a-z0-9_.-]{0,251}[a-z0-9_])?$`)

// addAliases gives each service the other names that it has under Compose. As in Docker, a name that several services
// share resolves to all of them.
func (im *importer) addAliases() {
	owners := map[string]*service{} // by name in the stack
	for _, s := range im.services {
		im.collectClaims(s)
		if !s.isSidecar() {
			owners[s.nameInStack] = s
		}
	}
	type alias struct {
		name string
		of   *service
	}
	refused := map[alias]bool{}
	for _, c := range im.claimed {
		key := alias{c.name, c.of}
		// Several keys may claim the same name, such as hostname and container_name.
		if refused[key] || c.of.hasAlias(c.name) || owners[c.name] == c.of {
			continue
		}
		if im.checkAlias(c, owners[c.name]) {
			im.steps.addAlias(c)
		} else {
			refused[key] = true
		}
	}
}

// checkAlias reports whether a claim can become an alias, and otherwise notes why not. owner is the service that has
// this name in the stack, or nil.
func (im *importer) checkAlias(c claim, owner *service) bool {
	switch {
	case c.of.isJob:
		im.note(c.at, "a job has no aliases, so other services can't reach it by its other names")
	case !aliasName.MatchString(c.name) || isAddress(c.name):
		im.note(c.at, "%q isn't a valid DNS name, so it doesn't resolve: use %s", c.name, c.of.nameInStack)
	case owner != nil:
		im.todo(c.at, "the name %q resolves only to the service %s: use %s to reach %s",
			c.name, owner.name, c.of.nameInStack, c.of.name)
	case im.steps.isAmbiguous(c):
		im.todo(c.at, "the name %q means different services for different clients, so %s doesn't get it: use %s",
			c.name, c.of.name, c.of.nameInStack)
	default:
		return true
	}
	return false
}

// isAmbiguous reports whether only some clients know a service by a name that another service has too, as with the
// links db1:db and db2:db. An alias would send clients to the wrong database.
func (im *importer) isAmbiguous(c claim) bool {
	if !c.partial {
		return false
	}
	// If the service also has the name for all of its clients, as through container_name, Docker shares the name too,
	// and this claim adds nothing.
	isShared := false
	for _, other := range im.claimsByName[c.name] {
		if other.of != c.of {
			isShared = true
		} else if !other.partial {
			return false
		}
	}
	return isShared
}

// addAlias gives a service the name of a claim.
func (im *importer) addAlias(c claim) { c.of.add("aliases", text(c.name), im.place(c.at)) }

func (s *service) hasAlias(name string) bool {
	return slices.ContainsFunc(s.lists["aliases"], func(p part) bool { return p.value == text(name) })
}

// collectClaims records the names that the definition of s gives to s, and to the services that it links to.
func (im *importer) collectClaims(s *service) {
	if !s.isJob {
		// The stack may spell the name differently, such as my-db for my_db, and clients still use the original.
		im.addClaim(text(s.name), claim{of: s, at: s.path})
	}
	if s.isSidecar() {
		im.addClaim(text(s.nameInStack), claim{of: s, at: s.path})
	}
	for _, key := range []string{"container_name", "hostname"} {
		im.addClaim(scalar(s.keys[key]), claim{of: s, at: below(s.path, key)})
	}
	at := below(s.path, "networks")
	networks := mapOf(s.keys["networks"])
	for _, name := range im.keysInOrder(at, networks) {
		for _, alias := range aliasesOn(networks[name]) {
			im.addClaim(alias, claim{of: s, at: below(below(at, name), "aliases"), partial: !isOnAll(networks, alias)})
		}
	}
	for _, link := range listOf(s.keys["links"]) {
		linked, alias, hasAlias := strings.Cut(string(scalar(link)), ":")
		if hasAlias && im.byName[linked] != nil {
			im.addClaim(text(alias), claim{of: im.byName[linked], at: below(s.path, "links"), partial: true})
		}
	}
}

func isOnAll(networks map[string]any, alias text) bool {
	for _, network := range networks {
		if !slices.Contains(aliasesOn(network), alias) {
			return false
		}
	}
	return true
}

// addClaim records c under the current value of name. The names of a sidecar go to its main service, whose network it
// shares.
func (im *importer) addClaim(name text, c claim) {
	c.of = im.mainService(c.of)
	if name == "" || hasNoNames(c.of) {
		return
	}
	if im.vars.hasTaskAttribute(name) {
		im.note(c.at, "other tasks can't resolve a name that differs from task to task: use SLOT.%s", c.of.nameInStack)
		return
	}
	plain, known := im.vars.resolve(name)
	if !known || plain == "" {
		return
	}
	if used := im.vars.used(name); len(used) > 0 {
		im.note(c.at, "the alias %q doesn't follow the param %s", plain, used[0].v.name)
	}
	c.name = strings.ToLower(plain)
	im.claimed = append(im.claimed, c)
	im.claimsByName[c.name] = append(im.claimsByName[c.name], c)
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
	for _, name := range im.keysInOrder(at, mapOf(v)) {
		for _, a := range listOf(mapOf(v)[name]) {
			add(text(name), scalar(a), below(at, name))
		}
	}
	list, _ := v.([]any)
	for i, x := range list {
		line := string(scalar(x))
		if cut := strings.IndexAny(line, "=:"); cut > 0 {
			add(text(line[:cut]), text(line[cut+1:]), below(at, strconv.Itoa(i)))
		}
	}
	return all
}
