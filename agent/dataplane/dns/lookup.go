package dns

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"orch/engine/api"
)

// found is the result of looking up a name.
type found struct {
	service   *api.NamedService // nil for a role, which has no SRV records
	addresses []string
	virtual   bool
	port      string // SRV: only ports of this name; "": all
}

// zone holds a network's names, with its services by "NAME" and "NAME.STACK", and by their aliases.
type zone struct {
	*api.Zone
	services map[string][]*api.NamedService
	aliases  map[string][]*api.NamedService
	members  map[string]member // by address
	compose  composeNames
}

// member is a task with its service.
type member struct {
	service *api.NamedService
	task    *api.NamedTask
}

func newZone(z *api.Zone) *zone {
	all := make(map[string][]*api.NamedService, 2*len(z.Services))
	aliases := map[string][]*api.NamedService{}
	members := map[string]member{}
	for _, s := range z.Services {
		for _, t := range s.Tasks {
			members[t.Address] = member{s, t}
		}
		for _, name := range s.Aliases {
			aliases[name] = append(aliases[name], s)
		}
		full := s.Name + "." + s.Stack
		all[s.Name] = append(all[s.Name], s)
		all[full] = append(all[full], s)
	}
	return &zone{z, all, aliases, members, newComposeNames(z.Services)}
}

// servicesNamed returns the services that a client means by "NAME.STACK", or by "NAME" alone: that of its own
// stack, as services of several stacks may share a network. A client whose stack isn't known yet means
// the only service of that name.
func (z *zone) servicesNamed(stack, name string) []*api.NamedService {
	all := z.services[name]
	isQualified := strings.Contains(name, ".")
	isOnlyCandidate := stack == "" && len(all) == 1
	if isQualified || isOnlyCandidate {
		return all
	}
	for _, s := range all {
		if s.Stack == stack {
			return []*api.NamedService{s}
		}
	}
	return nil
}

// aliased returns the services with an alias. If several stacks use the alias, only one stack counts: the client's own
// if it is among them, and otherwise the first in the zone.
func (z *zone) aliased(stack, name string) []*api.NamedService {
	all := z.aliases[name]
	if len(all) > 0 && !slices.ContainsFunc(all, func(s *api.NamedService) bool { return s.Stack == stack }) {
		stack = all[0].Stack
	}
	return slices.DeleteFunc(slices.Clone(all), func(s *api.NamedService) bool { return s.Stack != stack })
}

// lookup returns the result of a name for a client, from the first zone that has its service, or nil. The client is nil
// if it isn't known yet.
func lookup(zones []*zone, c *api.NameClient, name string) *found {
	port, name := cutPortName(name)
	f := lookupRole(zones, c.GetStack(), name)
	if f != nil {
		return f
	}
	// A service's own name wins over the alias of another, in whichever network it is.
	f = lookupService(zones, c.GetStack(), name)
	if f == nil {
		f = lookupAlias(zones, c, name)
	}
	if f != nil {
		f.port = port
	}
	return f
}

// cutPortName splits the name of an SRV query, "_http._tcp.web", into "http" and "web". Other names have no port.
func cutPortName(name string) (port, rest string) {
	labels := strings.SplitN(name, ".", 3)
	if len(labels) < 3 || !strings.HasPrefix(labels[0], "_") {
		return "", name
	}
	if labels[1] != "_tcp" && labels[1] != "_udp" {
		return "", name
	}
	return labels[0][1:], labels[2]
}

// lookupService returns the result of "NAME", "tasks.NAME" or "SLOT.NAME", each with an optional ".STACK", or nil.
func lookupService(zones []*zone, stack, name string) *found {
	for _, z := range zones {
		for _, r := range readings(name) {
			for _, s := range z.servicesNamed(stack, r.service) {
				if f := addressesOf(s, r.selector); f != nil {
					return f
				}
			}
		}
	}
	return nil
}

// lookupAlias returns the result of an alias, which several services may share, or nil.
func lookupAlias(zones []*zone, c *api.NameClient, name string) *found {
	if c.GetCompose() {
		return lookupCompose(zones, c, name) // those names include the aliases
	}
	for _, z := range zones {
		if all := z.aliased(c.GetStack(), name); len(all) > 0 {
			f := addressesOf(all[0], selectVirtual)
			for _, s := range all[1:] {
				f.addresses = append(f.addresses, s.Virtual)
			}
			return f
		}
	}
	return nil
}

// lookupRole returns the virtual address of "ROLE.NAME" or "ROLE.NAME.STACK", or nil. It comes first, so that no stack
// on a shared network takes "primary.db" over by being named db.
func lookupRole(zones []*zone, stack, name string) *found {
	role, service, _ := strings.Cut(name, ".")
	for _, z := range zones {
		for _, s := range z.servicesNamed(stack, service) {
			if a := s.Roles[role]; a != "" {
				return &found{addresses: []string{a}, virtual: true}
			}
		}
	}
	return nil
}

// preferSelf answers a task that asks for its own service with its own address, from, unless it is in rotation beside
// tasks of other slots. The virtual address only leads to ready tasks: a health check that uses the service's name
// would never pass there, or would pass by checking the task's predecessor.
func (f *found) preferSelf(zones []*zone, from string) {
	for _, z := range zones {
		m := z.members[from]
		if m.task == nil || !f.virtual || !slices.Contains(f.addresses, m.service.Virtual) {
			continue
		}
		isPeer := func(t *api.NamedTask) bool { return t.Ready && t.Slot != m.task.Slot }
		if !m.task.Ready {
			f.addresses = []string{from}
		} else if !slices.ContainsFunc(m.service.Tasks, isPeer) {
			// An alias may also have the addresses of other services, which stay.
			f.addresses[slices.Index(f.addresses, m.service.Virtual)] = from
		}
	}
}

// reading is one interpretation of a name: a service, and which of its addresses.
type reading struct{ selector, service string }

// readings returns the interpretations of a name, with the service's stack and without. For example, "tasks.web" is
// either the service "tasks" of the stack "web", or the tasks of the service "web".
func readings(name string) (all []reading) {
	labels := strings.Split(name, ".")
	for _, n := range []int{2, 1} { // how many labels name the service
		if i := len(labels) - n; i >= 0 {
			all = append(all, reading{strings.Join(labels[:i], "."), strings.Join(labels[i:], ".")})
		}
	}
	return all
}

// The labels before a service's name select its addresses. Any other selector is the key of a slot.
const (
	selectVirtual = ""      // "web"
	selectTasks   = "tasks" // "tasks.web"
)

// addressesOf returns the selected addresses of a service, or nil if the service has no such slot.
func addressesOf(s *api.NamedService, selector string) *found {
	f := &found{service: s}
	switch selector {
	case selectVirtual:
		f.addresses, f.virtual = []string{s.Virtual}, true
		return f
	case selectTasks:
		for _, t := range s.Tasks {
			if t.Ready {
				f.addresses = append(f.addresses, t.Address)
			}
		}
		return f
	default:
		t := slot(s, selector)
		if t == nil {
			return nil
		}
		f.addresses = []string{t.Address}
		return f
	}
}

// slot returns the task of a slot, or nil. Of two, it prefers the one in rotation.
func slot(s *api.NamedService, key string) (best *api.NamedTask) {
	for _, t := range s.Tasks {
		if strings.EqualFold(t.Slot, key) && (best == nil || t.Ready) {
			best = t
		}
	}
	return best
}

// reply returns the response to q. A name without records of the type asked for gets an
// empty one instead of an error, so that clients don't ask another server.
func (f *found) reply(q *dns.Msg) *dns.Msg {
	a := new(dns.Msg)
	a.SetReply(q)
	a.Authoritative, a.RecursionAvailable = true, true
	question := q.Question[0]
	header := func(name string, kind uint16) dns.RR_Header {
		return dns.RR_Header{Name: name, Rrtype: kind, Class: dns.ClassINET, Ttl: ttl}
	}
	switch question.Qtype {
	case dns.TypeA, dns.TypeANY:
		for _, address := range f.addresses {
			a.Answer = append(a.Answer, &dns.A{Hdr: header(question.Name, dns.TypeA), A: net.ParseIP(address)})
		}
	case dns.TypeSRV:
		for _, t := range f.service.GetTasks() {
			isSelected := f.virtual || slices.Contains(f.addresses, t.Address)
			if !t.Ready || !isSelected {
				continue
			}
			host := dns.Fqdn(t.Slot + "." + f.service.Name + "." + f.service.Stack)
			for _, p := range f.service.Ports {
				portName := cmp.Or(p.Name, p.Protocol) // a port without a name goes by its protocol
				if f.port != "" && f.port != portName {
					continue
				}
				srv := &dns.SRV{
					Hdr:      header(question.Name, dns.TypeSRV),
					Priority: 1, Weight: 1, Port: uint16(p.Target), Target: host,
				}
				a.Answer = append(a.Answer, srv)
				a.Extra = append(a.Extra, &dns.A{Hdr: header(host, dns.TypeA), A: net.ParseIP(t.Address)})
			}
		}
	}
	return a
}
