package confine

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/bytesize"
	"orch/internal/shellwords"
)

// Usage is what the holder of an allowance has deployed.
type Usage struct {
	Stacks []*api.StackSpec // including those that are stopped
	Nodes  int              // of the cluster, each of which may run a task of a global service
	// Possible has, by stack, the specs that queued releases and automatic rollbacks can give its services.
	Possible map[string][]*api.ServiceSpec
	Consoles float64 // the sum of the memory limits of the open consoles in these stacks, in bytes
}

// CheckLimits returns the limits of an allowance that a stack's next specification exceeds, joined, or nil. A holder
// that is above its number of stacks or its memory may still make changes that don't add to them. a may be nil.
func CheckLimits(a *api.Allowance, u Usage, next *api.StackSpec) error {
	if a == nil {
		return nil
	}
	var problems []error
	add := func(origin, format string, args ...any) {
		origin = cmp.Or(origin, next.Origin)
		problems = append(problems, spec.Problem{Origin: origin, Text: fmt.Sprintf(format, args...)})
	}
	old := spec.Find(u.Stacks, next.Name)
	if a.Stacks > 0 && old == nil && len(u.Stacks) >= int(a.Stacks) {
		add("", "the limit on the number of stacks is %d, and %d exist: remove one with `orch stack rm`, or %s",
			a.Stacks, len(u.Stacks), raise(a, "--stacks", fmt.Sprint(len(u.Stacks)+1)))
	}
	switch limit := a.Ttl.AsDuration(); {
	case limit <= 0:
	case next.Ttl.AsDuration() <= 0:
		add("", "the stack needs a ttl of at most %s: add ttl = %[1]q to stack(), or %s", limit, raise(a, "--ttl", "0"))
	case next.Ttl.AsDuration() > limit:
		add("", "the stack's ttl is %s, and the limit is %s: shorten it, or %s",
			next.Ttl.AsDuration(), limit, raise(a, "--ttl", next.Ttl.AsDuration().String()))
	}
	for _, svc := range next.Services {
		for _, r := range svc.Routes {
			for _, host := range spec.RouteNames(r) {
				if !allowsHost(a.Hosts, host) {
					add(r.Origin, "service %q has a route for %s, and host names are limited to %s: change it, or %s",
						svc.Name, host, strings.Join(a.Hosts, ", "),
						raise(a, "--hosts", strings.Join(append(slices.Clone(a.Hosts), host), ",")))
				}
			}
		}
	}
	if a.Memory > 0 {
		checkMemory(a, u, old, next, add)
	}
	return errors.Join(problems...)
}

func raise(a *api.Allowance, flag, value string) string {
	return fmt.Sprintf("ask an admin for `orch operator limit %s %s %s`",
		shellwords.Quote(a.Holder), flag, shellwords.Quote(value))
}

// allowsHost reports whether a route's host name matches one of patterns. Only a pattern that starts with * allows a
// wildcard route.
func allowsHost(patterns []string, host string) bool {
	return len(patterns) == 0 || slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, err := path.Match(pattern, host)
		return ok && err == nil && (!strings.HasPrefix(host, "*") || strings.HasPrefix(pattern, "*"))
	})
}

const unlimited = "has no memory limit, which every task needs here: add resources(memory_limit = ...)"

func checkMemory(a *api.Allowance, u Usage, old, next *api.StackSpec, add func(origin, format string, args ...any)) {
	for _, svc := range next.Services {
		if svc.Task.GetResources().GetMemoryLimit() <= 0 {
			add(svc.Origin, "service %q %s", svc.Name, unlimited)
		}
		for _, side := range svc.Task.GetSidecars() {
			if side.Task.GetResources().GetMemoryLimit() <= 0 {
				add(cmp.Or(side.Origin, svc.Origin), "sidecar %q of service %q %s", side.Name, svc.Name, unlimited)
			}
		}
	}
	own, others := memory(next.Services, u.Nodes), u.memoryWithout(old)
	if own+others > float64(a.Memory) && own > memory(old.GetServices(), u.Nodes) {
		rest := "stacks"
		if u.Consoles > 0 {
			rest += " and open consoles"
		}
		add("", "the stack's tasks may use %s of memory and the other %s %s, and the limit for all is %s: lower "+
			"memory_limit or replicas, or %s", size(own), rest, size(others), size(float64(a.Memory)),
			raise(a, "--memory", fmt.Sprintf("%.0fMi", (own+others)/(1<<20)+0.5)))
	}
}

// CheckConsole returns an error if one more console would exceed the memory of an allowance. a may be nil.
func CheckConsole(a *api.Allowance, u Usage, task *api.TaskSpec) error {
	switch own, others := float64(task.GetResources().GetMemoryLimit()), u.memoryWithout(nil); {
	case a.GetMemory() <= 0:
	case own <= 0:
		return errors.New("the service " + unlimited)
	case own+others > float64(a.Memory):
		return fmt.Errorf("it may use %s of memory and the stacks and open consoles %s, and the limit for all is %s: "+
			"close a console, scale a service down, or %s", size(own), size(others), size(float64(a.Memory)),
			raise(a, "--memory", fmt.Sprintf("%.0fMi", (own+others)/(1<<20)+0.5)))
	}
	return nil
}

func size(bytes float64) string { return bytesize.Format(uint64(min(bytes, 1<<63))) }

// memoryWithout returns the memory of the consoles, and of all stacks but one, which may be nil.
func (u Usage) memoryWithout(stack *api.StackSpec) float64 {
	sum := u.Consoles
	for _, s := range u.Stacks {
		if s != stack {
			sum += memory(slices.Concat(s.Services, u.Possible[s.Name]), u.Nodes)
		}
	}
	return sum
}

// memory returns the sum of the memory limits of a stack's tasks, in bytes. A float can't overflow. If a service has
// several specs, the largest one counts.
func memory(services []*api.ServiceSpec, nodes int) (sum float64) {
	largest := map[string]float64{}
	for _, svc := range services {
		each := float64(max(0, svc.Task.GetResources().GetMemoryLimit()))
		for _, side := range svc.Task.GetSidecars() {
			each += float64(max(0, side.Task.GetResources().GetMemoryLimit()))
		}
		var tasks int
		switch svc.Mode {
		case api.ModeGlobal:
			tasks = nodes
		case api.ModeJob:
			tasks = int(max(1, min(svc.Job.GetCompletions(), svc.Job.GetParallelism())))
		default:
			tasks = int(spec.MaxReplicas(svc))
		}
		more := max(0, each*float64(tasks)-largest[svc.Name])
		largest[svc.Name] += more
		sum += more
	}
	return sum
}
