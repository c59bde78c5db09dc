// Package grants maintains the allowances of operators who are limited to stacks: how an admin changes one, which
// grants amount to root on the nodes, and which ones an upgrade makes. Package confine enforces them. All functions are
// pure.
package grants

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/security/confine"
	"orch/engine/spec"
	"orch/internal/spelling"
)

// Change returns an allowance after a request. Its Inherited lists the grants that an upgrade has made and no admin has
// reviewed, so allowing or revoking a grant removes it from that list.
func Change(old *api.Allowance, m *api.ChangeAllowanceRequest) (*api.Allowance, error) {
	a := proto.CloneOf(old)
	allow, badAllow := parseAll(m.Allow)
	revoke, badRevoke := parseAll(m.Revoke)
	if err := errors.Join(badAllow, badRevoke, setLimits(a, m)); err != nil {
		return nil, err
	}
	for _, grant := range revoke {
		switch {
		case slices.Contains(allow, grant):
			return nil, fmt.Errorf("cannot both allow and revoke %s", grant)
		case !slices.Contains(a.Grants, grant):
			return nil, notGranted(a, grant)
		}
	}
	a.Grants = sorted(append(without(a.Grants, revoke), allow...))
	a.Inherited = without(a.Inherited, slices.Concat(allow, revoke))
	return a, nil
}

func parseAll(texts []string) (all []string, err error) {
	for _, text := range texts {
		grant, bad := confine.ParseGrant(text)
		all = append(all, grant)
		err = errors.Join(err, bad)
	}
	return all, err
}

// notGranted returns the error for revoking a grant that an allowance doesn't have.
func notGranted(a *api.Allowance, grant string) error {
	hint := "`orch operator inspect` lists the grants"
	if i := slices.IndexFunc(a.Grants, func(g string) bool { return confine.Allows([]string{g}, grant) }); i >= 0 {
		hint = fmt.Sprintf("it is covered by %s, which can only be revoked as a whole", a.Grants[i])
	} else if near := spelling.Nearest(grant, a.Grants); near != "" {
		hint = fmt.Sprintf("did you mean %s?", near)
	}
	return fmt.Errorf("%s has no grant %s; %s", a.Holder, grant, hint)
}

// setLimits applies the limits that a request sets. SetHosts distinguishes an empty list of hosts from no change.
func setLimits(a *api.Allowance, m *api.ChangeAllowanceRequest) error {
	switch {
	case m.GetMemory() < 0:
		return errors.New("the limit on memory can't be negative")
	case m.Ttl != nil && (!m.Ttl.IsValid() || m.Ttl.AsDuration() < 0):
		return errors.New("the limit on ttl must be a duration such as 72h, or 0 for no limit")
	case len(m.Hosts) > 0 && !m.SetHosts:
		return errors.New("hosts needs set_hosts")
	}
	if m.SetHosts {
		a.Hosts = nil
	}
	for _, text := range m.Hosts {
		host, problem := hostPattern(text)
		if problem != "" {
			return fmt.Errorf("invalid hostname %q: %s", text, problem)
		}
		a.Hosts = sorted(append(a.Hosts, host))
	}
	if m.Memory != nil {
		a.Memory = *m.Memory
	}
	if m.Stacks != nil {
		a.Stacks = *m.Stacks
	}
	if m.Ttl != nil {
		a.Ttl = m.Ttl
		if m.Ttl.AsDuration() == 0 { // no limit
			a.Ttl = nil
		}
	}
	return nil
}

// hostPattern returns the normal form of a hostname in which * stands for any text, or what is wrong with it.
func hostPattern(text string) (pattern, problem string) {
	// A pattern is valid if a name that it matches is.
	isPattern := strings.Contains(text, "*")
	example := strings.ReplaceAll(text, "*", "x")
	ascii, problem := spec.RouteHost(example)
	switch {
	case problem != "" || !isPattern:
		return ascii, problem
	case ascii != strings.ToLower(example): // the conversion of the example can't be applied to the pattern
		return "", "write a pattern in ASCII and without a final dot, such as pr-*.example.com"
	}
	return strings.ToLower(text), ""
}

// Describe returns the changes of a request for the audit log, such as "allow process, stacks 3". It is empty if there
// are none.
func Describe(m *api.ChangeAllowanceRequest) string {
	var parts []string
	add := func(isSet bool, what string, value any) {
		if isSet {
			parts = append(parts, strings.TrimSpace(fmt.Sprint(what, " ", value)))
		}
	}
	add(len(m.Allow) > 0, "allow", strings.Join(m.Allow, " "))
	add(len(m.Revoke) > 0, "revoke", strings.Join(m.Revoke, " "))
	add(len(m.Hosts) > 0, "hosts", strings.Join(m.Hosts, " "))
	add(len(m.Hosts) == 0 && m.SetHosts, "hosts", "any")
	add(m.Memory != nil, "memory", m.GetMemory())
	add(m.Stacks != nil, "stacks", m.GetStacks())
	add(m.Ttl != nil, "ttl", m.Ttl.AsDuration())
	return strings.Join(parts, ", ")
}

// Lost returns the grants that a stack still needs, but no longer has after a revocation. Revoking stops no task, so
// the CLI warns of them. releases are newest first, and the stack may run any of them up to the last successful one.
func Lost(releases []*api.Release, revoked, remaining []string) (lost []string) {
	for _, r := range releases {
		for _, reach := range confine.Reaches(r.Spec) {
			if confine.AllowsReach(revoked, reach) && !confine.AllowsReach(remaining, reach) {
				lost = append(lost, reach.Grant)
			}
		}
		if r.Outcome == api.OutcomeSucceeded {
			break
		}
	}
	return sorted(lost)
}

// sorted sorts a list in place, and removes duplicates.
func sorted(all []string) []string {
	slices.Sort(all)
	return slices.Compact(all)
}

func without(all, gone []string) []string {
	return slices.DeleteFunc(all, func(s string) bool { return slices.Contains(gone, s) })
}
