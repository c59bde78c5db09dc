package bootstrap

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
)

// AssignRoles sets the role of each host whose line has none, and describes its
// choice in note. current has the roles of the hosts that are in the cluster already,
// by index in hosts; they stay. others is how many engines the cluster has
// besides them. An even number of engines is an error.
//
// If no line has a role, one or two hosts get one engine, three or more get
// three. Five survive the loss of two, but each write waits for three of them,
// so operators have to ask for that. If a line has role=engine, the rest are
// workers.
func AssignRoles(hosts []*Host, current map[int]string, others int) (note string, err error) {
	hasExplicitEngine := slices.ContainsFunc(hosts, func(h *Host) bool { return h.Role == api.RoleEngine })
	engines := others
	for i, h := range hosts {
		if h.Role == "" {
			h.Role = current[i]
		}
		if h.Role == api.RoleEngine {
			engines++
		}
	}
	if !hasExplicitEngine && others == 0 {
		chosen := chooseEngines(hosts, engines)
		engines += len(chosen)
		note = describeChoice(chosen, engines)
	}
	for _, h := range hosts {
		h.Role = cmp.Or(h.Role, api.RoleAgent)
	}
	return note, checkEngineCount(engines)
}

// chooseEngines makes engines of the first hosts without a role, until there are enough. It returns their names.
func chooseEngines(hosts []*Host, existing int) (chosen []string) {
	want := defaultEngines
	if len(hosts) < defaultEngines {
		want = 1
	}
	for _, h := range hosts {
		if h.Role == "" && existing+len(chosen) < want {
			h.Role = api.RoleEngine
			chosen = append(chosen, h.String())
		}
	}
	return chosen
}

// describeChoice returns the note of AssignRoles. engines counts the chosen ones, too.
func describeChoice(chosen []string, engines int) string {
	if len(chosen) == 0 {
		return ""
	}
	link := ":"
	if len(chosen) < engines {
		link = ", including"
	}
	return fmt.Sprintf("the inventory sets no roles, so the cluster gets %s%s %s",
		count(engines, "engine"), link, strings.Join(chosen, ", "))
}

const (
	defaultEngines = 3 // they survive the loss of one
	maxEngines     = 5 // they survive the loss of two
)

// checkEngineCount returns why a cluster should not have n engines, or nil.
func checkEngineCount(n int) error {
	switch {
	case n == 0:
		return errors.New("no host is an engine: a cluster needs 1, 3 or 5; write role=engine on its line")
	case n%2 == 0:
		return fmt.Errorf("%d engines are no better than %d: more than half must agree, so both survive the "+
			"loss of %s, and one more can fail; make it %d or %d (role=engine, role=worker), "+
			"and list all of a cluster's engines unless you pass --join",
			n, n-1, count((n-1)/2, "engine"), n-1, n+1)
	case n > maxEngines:
		return fmt.Errorf("%d engines: every write waits for more than half of them; 1, 3 or 5 are enough, "+
			"the rest are workers (role=worker)", n)
	}
	return nil
}

// count returns a number with its noun, such as "no engine" and "2 engines".
func count(n int, noun string) string {
	switch n {
	case 0:
		return "no " + noun
	case 1:
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// shortName returns the name of a node from its host's: up to the first dot, in
// lower case. It returns "" for an IP.
func shortName(host string) string {
	if isIP(host) {
		return ""
	}
	name, _, _ := strings.Cut(strings.ToLower(host), ".")
	name = strings.ReplaceAll(name, "_", "-")
	if !nodeName.MatchString(name) {
		return ""
	}
	return name
}

// joinHost returns host:port, with an IPv6 address in brackets.
func joinHost(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }
