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
	c := limitCheck{allowance: a, usage: u, old: spec.Find(u.Stacks, next.Name), next: next}
	c.checkStackCount()
	c.checkTTL()
	c.checkHostNames()
	if a.Memory > 0 {
		c.requireMemoryLimits()
		c.checkTotalMemory()
	}
	return errors.Join(c.problems...)
}

// limitCheck collects the limits that a stack's next specification exceeds. A limit of zero means that there is none.
type limitCheck struct {
	allowance *api.Allowance
	usage     Usage
	old, next *api.StackSpec // old is nil for a new stack
	problems  []error
}

// add records a problem. Without an origin, it gets the stack's.
func (c *limitCheck) add(origin, format string, args ...any) {
	problem := spec.Problem{Origin: cmp.Or(origin, c.next.Origin), Text: fmt.Sprintf(format, args...)}
	c.problems = append(c.problems, problem)
}

func (c *limitCheck) checkStackCount() {
	limit := c.allowance.Stacks
	count := len(c.usage.Stacks)
	if limit > 0 && c.old == nil && count >= int(limit) {
		c.add(c.next.Origin,
			"the limit on the number of stacks is %d, and %d exist: remove one with `orch stack rm`, or %s",
			limit, count, howToRaise(c.allowance, "--stacks", fmt.Sprint(count+1)))
	}
}

func (c *limitCheck) checkTTL() {
	limit := c.allowance.Ttl.AsDuration()
	if limit <= 0 {
		return
	}
	ttl := c.next.Ttl.AsDuration()
	switch {
	case ttl <= 0:
		c.add(c.next.Origin, "the stack needs a ttl of at most %s: add ttl = %[1]q to stack(), or %s",
			limit, howToRaise(c.allowance, "--ttl", "0"))
	case ttl > limit:
		c.add(c.next.Origin, "the stack's ttl is %s, and the limit is %s: shorten it, or %s",
			ttl, limit, howToRaise(c.allowance, "--ttl", ttl.String()))
	}
}

func (c *limitCheck) checkHostNames() {
	allowed := c.allowance.Hosts
	for _, svc := range c.next.Services {
		for _, r := range svc.Routes {
			for _, host := range spec.RouteNames(r) {
				if allowsHost(allowed, host) {
					continue
				}
				needed := strings.Join(append(slices.Clone(allowed), host), ",")
				c.add(r.Origin, "service %q has a route for %s, and host names are limited to %s: change it, or %s",
					svc.Name, host, strings.Join(allowed, ", "), howToRaise(c.allowance, "--hosts", needed))
			}
		}
	}
}

// howToRaise returns the advice that ends the message about a limit.
func howToRaise(a *api.Allowance, flag, value string) string {
	return fmt.Sprintf("ask an admin for `orch operator limit %s %s %s`",
		shellwords.Quote(a.Holder), flag, shellwords.Quote(value))
}

// allowsHost reports whether a route's host name matches one of patterns. Only a pattern that starts with * allows a
// wildcard route.
func allowsHost(patterns []string, host string) bool {
	if len(patterns) == 0 {
		return true
	}
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		if strings.HasPrefix(host, "*") && !strings.HasPrefix(pattern, "*") {
			return false
		}
		ok, err := path.Match(pattern, host)
		return ok && err == nil
	})
}

const noMemoryLimit = "has no memory limit, which every task needs here: add resources(memory_limit = ...)"

func (c *limitCheck) requireMemoryLimits() {
	for _, svc := range c.next.Services {
		if svc.Task.GetResources().GetMemoryLimit() <= 0 {
			c.add(svc.Origin, "service %q %s", svc.Name, noMemoryLimit)
		}
		for _, side := range svc.Task.GetSidecars() {
			if side.Task.GetResources().GetMemoryLimit() <= 0 {
				origin := cmp.Or(side.Origin, svc.Origin)
				c.add(origin, "sidecar %q of service %q %s", side.Name, svc.Name, noMemoryLimit)
			}
		}
	}
}

func (c *limitCheck) checkTotalMemory() {
	limit := float64(c.allowance.Memory)
	// The stack counts with its next specification in place of the old one. The other stacks count with the most that
	// they may come to run without another check (Usage.Possible).
	own := memory(c.next.Services, c.usage.Nodes)
	others := c.usage.memoryWithout(c.old)
	if own+others <= limit {
		return
	}
	if own <= memory(c.old.GetServices(), c.usage.Nodes) {
		return // the holder is above its limit already, and this change adds nothing
	}
	rest := "stacks"
	if c.usage.Consoles > 0 {
		rest += " and open consoles"
	}
	c.add(c.next.Origin,
		"the stack's tasks may use %s of memory and the other %s %s, and the limit for all is %s: lower "+
			"memory_limit or replicas, or %s",
		size(own), rest, size(others), size(limit), howToRaiseMemory(c.allowance, own+others))
}

// CheckConsole returns an error if one more console would exceed the memory of an allowance. a may be nil.
func CheckConsole(a *api.Allowance, u Usage, task *api.TaskSpec) error {
	limit := float64(a.GetMemory())
	if limit <= 0 {
		return nil
	}
	own := float64(task.GetResources().GetMemoryLimit())
	if own <= 0 {
		return errors.New("the service " + noMemoryLimit)
	}
	others := u.memoryWithout(nil)
	if own+others > limit {
		return fmt.Errorf("it may use %s of memory and the stacks and open consoles %s, and the limit for all is %s: "+
			"close a console, scale a service down, or %s",
			size(own), size(others), size(limit), howToRaiseMemory(a, own+others))
	}
	return nil
}

// howToRaiseMemory advises a limit in whole MiB that is at least the given number of bytes.
func howToRaiseMemory(a *api.Allowance, bytes float64) string {
	return howToRaise(a, "--memory", fmt.Sprintf("%.0fMi", bytes/(1<<20)+0.5)) // adding 0.5 rounds up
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
		needed := taskMemory(svc.Task) * float64(maxTasks(svc, nodes))
		if needed > largest[svc.Name] {
			sum += needed - largest[svc.Name] // this spec replaces the smaller one in the sum
			largest[svc.Name] = needed
		}
	}
	return sum
}

// taskMemory returns the sum of the memory limits of a task and its sidecars, in bytes.
func taskMemory(t *api.TaskSpec) float64 {
	sum := float64(max(0, t.GetResources().GetMemoryLimit()))
	for _, side := range t.GetSidecars() {
		sum += float64(max(0, side.Task.GetResources().GetMemoryLimit()))
	}
	return sum
}

// maxTasks returns how many tasks of a service count towards the limit.
func maxTasks(svc *api.ServiceSpec, nodes int) int {
	switch svc.Mode {
	case api.ModeGlobal:
		return nodes
	case api.ModeJob:
		return int(max(1, min(svc.Job.GetCompletions(), svc.Job.GetParallelism())))
	default:
		return int(spec.MaxReplicas(svc))
	}
}
