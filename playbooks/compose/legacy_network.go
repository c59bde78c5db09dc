// Legacy: names and ports as builds before 0.1.0 (5521930) and 0.1.0 (2a761d3) translated them.

package compose

import (
	"slices"

	"orch/engine/spec"
)

// isAmbiguous lets a service keep an ambiguous alias that an early build has given it.
func (l *legacy) isAmbiguous(c claim) bool {
	return l.importer.isAmbiguous(c) && !slices.Contains(l.earlyService(c.of.nameInStack).GetAliases(), c.name)
}

func (l *legacy) addAlias(c claim) {
	if l.isAliasDeferred(c) {
		l.note(c.at, "%s only gets the name %q with the stack's next change, as an earlier version of orch "+
			"deployed it", c.of.nameInStack, c.name)
		return
	}
	l.importer.addAlias(c)
	if l.target.IsEarlyStack {
		l.sortAliases(c.of)
	}
}

// sortAliases sorts the aliases of a service as they are deployed, because another order would plan as a change.
func (l *legacy) sortAliases(s *service) {
	deployed := l.earlyService(s.nameInStack).GetAliases()
	position := func(p part) int { return slices.Index(deployed, string(scalar(p.value))) }
	slices.SortStableFunc(s.lists["aliases"], func(a, b part) int { return position(a) - position(b) })
}

// isAliasDeferred reports whether a name waits for the stack's next change.
func (l *legacy) isAliasDeferred(c claim) bool {
	deployed := l.earlyService(c.of.nameInStack)
	if !l.target.IsEarlyStack || deployed == nil || slices.Contains(deployed.Aliases, c.name) {
		return false
	}
	// Early builds only translated aliases on networks, and only for the first service that claimed the name. If such
	// an alias isn't deployed, the user has added it since.
	isAddedByUser := lastKey(c.at) == "aliases" && l.claimsByName[c.name][0].of == c.of
	return !isAddedByUser
}

// setComposeNames waits for the stack's next change. On an external network, compose_project also waits until the tasks
// are replaced.
func (l *legacy) setComposeNames(s *service) {
	at, isExternal := l.externalNetworkOf(s)
	waitsForTasks := isExternal && l.defersTask(s, at, "no names of containers resolve on this external network")
	if l.isStackReleased() {
		return
	}
	l.importer.setComposeNames(s)
	if waitsForTasks {
		delete(s.args, "compose_project")
	}
}

// externalNetworkOf returns the path of the first external network of a service that the engine has to look up.
func (l *legacy) externalNetworkOf(s *service) (at []string, found bool) {
	for _, name := range l.networksOf(s) {
		at := []string{"networks", name}
		if isExternal, as := l.external(l.defined(at), name); isExternal && spec.HasDockerNames(l.valueOrSource(as)) {
			return at, true
		}
	}
	return nil, false
}

func (l *legacy) composeName(root []string) node {
	name := l.importer.composeName(root)
	if name != nil && l.defersStack(below(root, "name"), "other projects can't join the network by this name") {
		return nil
	}
	return name
}

func (l *legacy) keepClientAddress(s *service, at []string, port *call) {
	if !l.defersStack(at, "all clients of a published port appear to come from the gateway of the service's subnet") {
		l.importer.keepClientAddress(s, at, port)
	}
}
