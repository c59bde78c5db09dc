package spec

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

// Problem is one error in a specification, and where it was written.
type Problem struct{ Origin, Text string }

// Error implements error.
func (p Problem) Error() string {
	if p.Origin == "" {
		return p.Text
	}
	return p.Origin + ": " + p.Text
}

var validName = lazyregexp.New(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// IsName reports whether a stack or a service may have this name.
func IsName(name string) bool { return validName.MatchString(name) }

// Validate returns all reasons why s can't run, joined, or nil. The errors are Problems.
func Validate(s *api.StackSpec) error {
	v := validator{spec: s, services: make(map[string]*api.ServiceSpec, len(s.Services))}
	v.checkName("stack", s.Name, s.Origin)
	v.oneOf(s.Origin, "stack", s.Name, "on_failure", s.OnFailure, "", "rollback", "pause", "continue")
	for _, svc := range s.Services {
		if _, twice := v.services[svc.Name]; twice {
			v.problem(svc.Origin, "service %q is declared twice", svc.Name)
		}
		v.services[svc.Name] = svc
	}
	for _, svc := range s.Services {
		v.checkService(svc)
	}
	v.checkTTL()
	v.checkCopies()
	v.checkFiles()
	v.checkBackups()
	v.checkHistories()
	v.checkRenames()
	v.checkComposeProjects()
	v.checkNetworks()
	v.checkReferences()
	v.checkPorts()
	v.checkRoutes()
	v.checkCycles()
	return errors.Join(v.problems...)
}

type validator struct {
	spec     *api.StackSpec
	services map[string]*api.ServiceSpec
	folders  *Folders // nil: not needed yet
	problems []error
}

func (v *validator) problem(origin, format string, args ...any) {
	v.problems = append(v.problems, Problem{origin, fmt.Sprintf(format, args...)})
}

// dataOf returns the data that ties the tasks of a service to their nodes.
func (v *validator) dataOf(s *api.ServiceSpec) []Data {
	if v.folders == nil {
		v.folders = FoldersOf(v.spec)
	}
	return DataOf(v.spec, v.folders, s.Name, s.Task)
}

func (v *validator) checkName(kind, name, origin string) {
	if !validName.MatchString(name) {
		v.problem(origin, "%s name %q: use 1 to 63 of a-z, 0-9 and -, with a letter or digit at both ends", kind, name)
	}
}

// oneOf reports a field whose value isn't allowed. An allowed "" makes the field optional, and isn't listed.
func (v *validator) oneOf(origin, kind, name, field, value string, allowed ...string) {
	if !slices.Contains(allowed, value) {
		some := slices.DeleteFunc(slices.Clone(allowed), func(s string) bool { return s == "" })
		v.problem(origin, "%s %q: %s is %q, not one of %s", kind, name, field, value, strings.Join(some, ", "))
	}
}

// MaxTasks is how many slots one service or job may have. Each costs memory on every engine,
// whether a node has room for it or not.
const MaxTasks = 1_000_000

// checkPorts reports services that publish the same port.
func (v *validator) checkPorts() {
	type address struct {
		port     uint32
		protocol string
	}
	type owner struct{ service, ip string }
	taken := map[address][]owner{}
	for _, s := range v.spec.Services {
		for _, p := range s.Ports {
			if p.Publish == 0 {
				continue
			}
			a := address{p.Publish, "tcp"}
			if p.Protocol == api.ProtocolUDP {
				a.protocol = "udp"
			}
			for _, o := range taken[a] {
				if hostIPsOverlap(p.HostIp, o.ip) {
					v.problem(cmp.Or(p.Origin, s.Origin),
						"service %q publishes port %d/%s, which service %q already publishes",
						s.Name, a.port, a.protocol, o.service)
					break
				}
			}
			taken[a] = append(taken[a], owner{s.Name, p.HostIp})
		}
	}
}

// checkCycles reports services that wait for one another: for those that they need, and for the jobs that
// their rollouts run first.
func (v *validator) checkCycles() {
	const (
		visiting = 1
		done     = 2
	)
	mark := map[string]int{}
	var path []string
	var visit func(name string)
	visit = func(name string) {
		s := v.services[name]
		if s == nil || mark[name] == done {
			return
		}
		if mark[name] == visiting {
			i := slices.Index(path, name)
			v.problem(s.Origin, "services wait for one another: %s",
				strings.Join(append(slices.Clone(path[i:]), name), " -> "))
			return
		}
		mark[name] = visiting
		path = append(path, name)
		for _, needed := range Needs(s) {
			visit(needed)
		}
		for _, job := range s.GetUpdate().GetBefore() {
			visit(job)
		}
		path = path[:len(path)-1]
		mark[name] = done
	}
	var names []string
	for n, s := range v.services {
		if len(Needs(s))+len(s.GetUpdate().GetBefore()) > 0 { // the others can't be part of a cycle
			names = append(names, n)
		}
	}
	sort.Strings(names)
	for _, n := range names {
		visit(n)
	}
}
