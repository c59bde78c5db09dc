package dns

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
)

// composeNames holds the names that services have under Docker Compose. Only clients with a Compose project resolve
// them, so they hide nothing from other clients.
type composeNames struct {
	whole    map[string][]*api.NamedService // SERVICE, and its aliases
	swarm    map[string][]*api.NamedService // PROJECT_SERVICE
	numbered map[string][]*api.NamedService // "PROJECT-SERVICE-" and "PROJECT_SERVICE_", which a slot follows
}

func newComposeNames(services []*api.NamedService) composeNames {
	all := composeNames{
		map[string][]*api.NamedService{}, map[string][]*api.NamedService{}, map[string][]*api.NamedService{},
	}
	for _, s := range services {
		names := s.Aliases
		hasComposeNames := s.NamedSince > 0
		if hasComposeNames {
			names = append([]string{s.Name}, names...)
		}
		for _, name := range names {
			all.whole[name] = append(all.whole[name], s)
			if !hasComposeNames || strings.Contains(name, ".") {
				continue
			}
			dashed := s.ComposeProject + "-" + name
			underscored := s.ComposeProject + "_" + name
			all.swarm[underscored] = append(all.swarm[underscored], s)
			all.numbered[dashed+"-"] = append(all.numbered[dashed+"-"], s)
			all.numbered[underscored+"_"] = append(all.numbered[underscored+"_"], s)
		}
	}
	return all
}

// match is a service that has a name, and which of its addresses that name means; see selectVirtual.
type match struct {
	service  *api.NamedService
	selector string
}

// matches returns all services that have a name for a client of a stack.
func (n composeNames) matches(stack, name string) (all []match) {
	for _, s := range n.whole[name] {
		all = append(all, match{s, selectVirtual})
	}
	inProject := func(services []*api.NamedService, selector string) {
		for _, s := range services {
			// Any stack may declare the project name "shop", and so pose as "shop-db-1". Clients of other stacks
			// therefore only get such names from the stack that is named after the project.
			isGenuine := s.Stack == stack || s.Stack == strings.ReplaceAll(s.ComposeProject, "_", "-")
			if isGenuine && addressesOf(s, selector) != nil {
				all = append(all, match{s, selector})
			}
		}
	}
	inProject(n.swarm[name], selectVirtual)
	if service, ok := strings.CutPrefix(name, "tasks."); ok {
		inProject(n.swarm[service], selectTasks)
	}
	if prefix := strings.TrimRight(name, "0123456789"); prefix != name {
		inProject(n.numbered[prefix], name[len(prefix):])
	}
	return all
}

// lookupCompose returns the result of a name of Compose, or nil. If services of several stacks have the name, the
// client's own stack wins, and otherwise the one that has had the name longest.
func lookupCompose(zones []*zone, c *api.NameClient, name string) *found {
	var all []match
	for _, z := range zones {
		all = append(all, z.compose.matches(c.Stack, name)...)
		// Docker also resolves NAME.NETWORK, such as "db.shop_default".
		if network := c.NetworkNames[z.Network]; network != "" {
			if service, ok := strings.CutSuffix(name, "."+strings.ToLower(network)); ok {
				all = append(all, z.compose.matches(c.Stack, service)...)
			}
		}
	}
	if len(all) == 0 {
		return nil
	}
	rank := func(m match) int64 {
		if m.service.Stack == c.Stack {
			return -1 // before any time
		}
		return m.service.NamedSince
	}
	best := slices.MinFunc(all, func(a, b match) int { return cmp.Compare(rank(a), rank(b)) })
	f := addressesOf(best.service, best.selector)
	seen := map[string]bool{best.service.Name: true}
	for _, m := range all { // as in Docker, a name that services of one project share resolves to all of them
		if m.service.Stack == best.service.Stack && m.selector == best.selector && !seen[m.service.Name] {
			seen[m.service.Name] = true
			f.addresses = append(f.addresses, addressesOf(m.service, m.selector).addresses...)
		}
	}
	return f
}
