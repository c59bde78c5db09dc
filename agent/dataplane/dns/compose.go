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
		if s.NamedSince > 0 {
			names = append([]string{s.Name}, names...)
		}
		for _, name := range names {
			all.whole[name] = append(all.whole[name], s)
			if s.NamedSince == 0 || strings.Contains(name, ".") {
				continue
			}
			dashed := s.ComposeProject + "-" + name
			scored := s.ComposeProject + "_" + name
			all.swarm[scored] = append(all.swarm[scored], s)
			all.numbered[dashed+"-"] = append(all.numbered[dashed+"-"], s)
			all.numbered[scored+"_"] = append(all.numbered[scored+"_"], s)
		}
	}
	return all
}

// match is a service that has a name, and which of its addresses that name means; see answer.
type match struct {
	service *api.NamedService
	which   string
}

// matches returns all services that have a name for a client of a stack.
func (n composeNames) matches(stack, name string) (all []match) {
	for _, s := range n.whole[name] {
		all = append(all, match{s, ""})
	}
	inProject := func(services []*api.NamedService, which string) {
		for _, s := range services {
			// Any stack may claim any project, so other stacks only believe the one that has the project's name.
			isGenuine := s.Stack == stack || s.Stack == strings.ReplaceAll(s.ComposeProject, "_", "-")
			if isGenuine && answer(s, which) != nil {
				all = append(all, match{s, which})
			}
		}
	}
	inProject(n.swarm[name], "")
	if service, ok := strings.CutPrefix(name, "tasks."); ok {
		inProject(n.swarm[service], "tasks")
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
			return -1
		}
		return m.service.NamedSince
	}
	best := slices.MinFunc(all, func(a, b match) int { return cmp.Compare(rank(a), rank(b)) })
	f := answer(best.service, best.which)
	seen := map[string]bool{best.service.Name: true}
	for _, m := range all { // as in Docker, a name that services of one project share resolves to all of them
		if m.service.Stack == best.service.Stack && m.which == best.which && !seen[m.service.Name] {
			seen[m.service.Name] = true
			f.addresses = append(f.addresses, answer(m.service, m.which).addresses...)
		}
	}
	return f
}
