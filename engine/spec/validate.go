package spec

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sort"
	"strings"

	"orch/engine/api"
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

var validName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)

// IsName reports whether a stack or a service may have this name.
func IsName(name string) bool { return validName.MatchString(name) }

// Normalize sorts the objects of a stack by name, and the sets within tasks, so that their order in
// the playbook doesn't affect hashes and diffs. It also completes autoscale.
func Normalize(s *api.StackSpec) {
	slices.SortFunc(s.Services, byName[*api.ServiceSpec])
	slices.SortFunc(s.Networks, byName[*api.NetworkSpec])
	slices.SortFunc(s.Volumes, byName[*api.VolumeSpec])
	slices.SortFunc(s.Secrets, byName[*api.SecretSpec])
	slices.SortFunc(s.Configs, byName[*api.ConfigSpec])
	for _, svc := range s.Services {
		normalizeAutoscale(svc)
		slices.SortStableFunc(svc.Routes, func(a, b *api.RouteSpec) int {
			return cmp.Or(strings.Compare(a.Host, b.Host), strings.Compare(a.Path, b.Path))
		})
		t := svc.Task
		if t == nil {
			continue
		}
		slices.SortStableFunc(t.Roles, func(a, b *api.Role) int { return strings.Compare(a.Name, b.Name) })
		slices.SortStableFunc(t.Mounts, func(a, b *api.Mount) int { return strings.Compare(a.Target, b.Target) })
		for _, refs := range [][]*api.FileRef{t.Secrets, t.Configs} {
			slices.SortStableFunc(refs, func(a, b *api.FileRef) int {
				return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.Path, b.Path))
			})
		}
		slices.SortStableFunc(t.HostPorts, func(a, b *api.HostPort) int {
			return cmp.Or(cmp.Compare(a.Port, b.Port),
				strings.Compare(a.Protocol, b.Protocol), strings.Compare(a.HostIp, b.HostIp))
		})
	}
}

func byName[T object](a, b T) int { return strings.Compare(a.GetName(), b.GetName()) }

// Names returns the names of services, nodes or other messages, in their order.
func Names[T interface{ GetName() string }](all []T) (names []string) {
	for _, o := range all {
		names = append(names, o.GetName())
	}
	return names
}

// Find returns the service, network, volume, secret or config of that name, or nil. It takes logarithmic time for one
// that is in a normalized stack.
func Find[T object](all []T, name string) (found T) {
	i, ok := slices.BinarySearchFunc(all, name, func(o T, name string) int { return cmp.Compare(o.GetName(), name) })
	if !ok {
		if i = slices.IndexFunc(all, func(o T) bool { return o.GetName() == name }); i < 0 {
			return found
		}
	}
	return all[i]
}

// Validate returns all reasons why s can't run, joined, or nil. The errors are Problems.
func Validate(s *api.StackSpec) error {
	v := validator{spec: s, services: make(map[string]*api.ServiceSpec, len(s.Services))}
	v.name("stack", s.Name, s.Origin)
	v.oneOf(s.Origin, "stack", s.Name, "on_failure", s.OnFailure, "", "rollback", "pause", "continue")
	for _, svc := range s.Services {
		if _, twice := v.services[svc.Name]; twice {
			v.problem(svc.Origin, "service %q is declared twice", svc.Name)
		}
		v.services[svc.Name] = svc
	}
	for _, svc := range s.Services {
		v.service(svc)
	}
	v.ttl()
	v.copies()
	v.files()
	v.backups()
	v.renames()
	v.networks()
	v.references()
	v.ports()
	v.routes()
	v.cycles()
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

func (v *validator) name(kind, name, origin string) {
	if !validName.MatchString(name) {
		v.problem(origin, "%s name %q: use 1 to 63 of a-z, 0-9 and -, with a letter or digit at both ends", kind, name)
	}
}

func (v *validator) oneOf(origin, kind, name, field, value string, allowed ...string) {
	if !slices.Contains(allowed, value) {
		some := slices.DeleteFunc(slices.Clone(allowed), func(s string) bool { return s == "" })
		v.problem(origin, "%s %q: %s is %q, not one of %s", kind, name, field, value, strings.Join(some, ", "))
	}
}

// MaxTasks is how many slots one service or job may have. Each costs memory on every engine,
// whether a node has room for it or not.
const MaxTasks = 1_000_000

func (v *validator) count(s *api.ServiceSpec, what string, n int32) {
	switch {
	case n < 0:
		v.problem(s.Origin, "service %q: %s is %d, less than 0", s.Name, what, n)
	case n > MaxTasks:
		v.problem(s.Origin, "service %q: %s is %d, more than the %d that one service may have",
			s.Name, what, n, MaxTasks)
	}
}

func (v *validator) service(s *api.ServiceSpec) {
	v.name("service", s.Name, s.Origin)
	v.oneOf(s.Origin, "service", s.Name, "mode", s.Mode, "replicated", "global", "job")
	v.count(s, "replicas", s.Replicas)
	v.count(s, "completions", s.Job.GetCompletions())
	if (s.Mode == api.ModeJob) != (s.Job != nil) {
		v.problem(s.Origin, `service %q: mode "job" needs a job policy, and other modes can't have one`, s.Name)
	}
	if d := s.RescheduleAfter.AsDuration(); d < 0 {
		v.problem(s.Origin, "service %q: reschedule_after is %s, less than 0", s.Name, d)
	}
	if why := AtMostOneConflict(s); why != "" {
		v.problem(s.Origin, "service %q: %s", s.Name, why)
	}
	t := s.Task
	if t == nil {
		v.problem(s.Origin, "service %q: has no task", s.Name)
		return
	}
	v.oneOf(s.Origin, "service", s.Name, "runtime", t.Runtime, "docker", "process")
	if t.Runtime == api.RuntimeDocker && t.Image == "" {
		v.problem(s.Origin, "service %q: runtime \"docker\" needs an image", s.Name)
	}
	if t.Runtime == api.RuntimeProcess && len(t.Command)+len(t.Entrypoint) == 0 {
		v.problem(s.Origin, "service %q: runtime \"process\" needs a command", s.Name)
	}
	v.programNames(s)
	for _, n := range t.Networks {
		if Find(v.spec.Networks, n) == nil {
			v.problem(s.Origin, "service %q: network %q is not in the stack", s.Name, n)
		}
	}
	for _, m := range t.Mounts {
		if m.Type == api.MountVolume && Find(v.spec.Volumes, m.Source) == nil {
			v.problem(cmp.Or(m.Origin, s.Origin), "service %q: volume %q is not in the stack", s.Name, m.Source)
		}
	}
	for _, r := range t.Secrets {
		if Find(v.spec.Secrets, r.Name) == nil {
			v.problem(s.Origin, "service %q: secret %q is not in the stack", s.Name, r.Name)
		}
	}
	for _, r := range t.Configs {
		if Find(v.spec.Configs, r.Name) == nil {
			v.problem(s.Origin, "service %q: config %q is not in the stack", s.Name, r.Name)
		}
	}
	if s.Placement != nil {
		for _, c := range s.Placement.Constraints {
			if _, err := ParseConstraint(c); err != nil {
				v.problem(s.Origin, "service %q: %v", s.Name, err)
			}
		}
		for _, c := range s.Placement.Spread {
			if !validKey(c) {
				v.problem(s.Origin, "service %q: spread %q is not a node key such as node.labels.zone", s.Name, c)
			}
		}
	}
	v.build(s.Origin, s.Name, t)
	v.near(s)
	v.autoscale(s)
	v.sidecars(s)
	v.roles(s)
	for _, d := range s.DependsOn {
		on, ok := v.services[d.Service]
		switch {
		case Elsewhere(d.Service): // only the cluster knows it
		case !ok:
			v.problem(cmp.Or(d.Origin, s.Origin), "service %q depends on %q, which is not in the stack",
				s.Name, d.Service)
		case d.Condition == api.ConditionDone && on.Mode != api.ModeJob:
			v.problem(cmp.Or(d.Origin, s.Origin), "service %q waits until %q is done, but that is not a job",
				s.Name, d.Service)
		case LacksRole(on, d.Role) != "":
			v.problem(cmp.Or(d.Origin, s.Origin), "service %q waits for a role, but %s", s.Name, LacksRole(on, d.Role))
		}
		if d.Role != "" && d.Condition != api.ConditionReady {
			v.problem(cmp.Or(d.Origin, s.Origin), "service %q can only wait for a role with ready()", s.Name)
		}
		if on.GetJob().GetOnDemand() {
			v.problem(cmp.Or(d.Origin, s.Origin), "service %q waits for job %q, which runs only when a rollout "+
				"runs it: a rollout's own jobs need no depends_on", s.Name, d.Service)
		}
		v.oneOf(cmp.Or(d.Origin, s.Origin), "service", s.Name, "condition", d.Condition, "started", "ready", "done")
	}
	v.jobs(s, "before", s.GetUpdate().GetBefore())
	v.jobs(s, "after", s.GetUpdate().GetAfter())
	if s.GetJob().GetOnDemand() && s.Job.Schedule != "" {
		v.problem(s.Origin, "job %q has a schedule, but a rollout runs it: split it into two jobs", s.Name)
	}
}

// jobs checks the jobs that a rollout of s runs.
func (v *validator) jobs(s *api.ServiceSpec, when string, names []string) {
	for _, name := range names {
		switch j, ok := v.services[name]; {
		case !ok:
			v.problem(cmp.Or(s.Update.Origin, s.Origin),
				"service %q: its rollout runs job %q (%s), which is not in the stack: put it into jobs",
				s.Name, name, when)
		case j.Mode != api.ModeJob:
			v.problem(cmp.Or(s.Update.Origin, s.Origin), "service %q: its rollout runs %q (%s), which is not a job",
				s.Name, name, when)
		}
	}
}

// ports reports services that publish the same port.
func (v *validator) ports() {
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
				if p.HostIp == "" || o.ip == "" || p.HostIp == o.ip {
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

// cycles reports services that wait for one another: for those that they need, and for the jobs that
// their rollouts run first.
func (v *validator) cycles() {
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
