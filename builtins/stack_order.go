package builtins

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/internal/lazyregexp"
)

// stopFirstWithoutClients makes the services without clients stop before they are replaced, unless they choose an
// order. Nobody notices the gap, and two schedulers or bots would do their work twice.
func (b *stackBuilder) stopFirstWithoutClients() {
	isDependency := spec.Dependencies(b.spec)
	namedBy := hostNames(b.spec)
	for _, declared := range b.spec.Services {
		s := b.services[declared.Name]
		isOther := func(name string) bool { return name != declared.Name }
		hasClients := isServing(declared) || isDependency[declared.Name] ||
			slices.ContainsFunc(namedBy[declared.Name], isOther)
		if !s.isJob() && !hasClients {
			s.stopFirstUnlessChosen()
		}
	}
}

// hostNames returns the services that have a host name in their variables, commands or configs, by that name.
func hostNames(stack *api.StackSpec) map[string][]string {
	inConfig := map[string][]string{}
	for _, c := range stack.Configs {
		inConfig[c.Name] = hostsIn(string(c.Content))
	}
	namedBy := map[string][]string{}
	for _, s := range stack.Services {
		hosts := hostsIn(strings.Join(slices.Concat(s.Task.Entrypoint, s.Task.Command), " "))
		for name, value := range s.Task.Env {
			if strings.Contains(name, "HOST") {
				hosts = append(hosts, value)
			}
			hosts = append(hosts, hostsIn(value)...)
		}
		for _, ref := range s.Task.Configs {
			hosts = append(hosts, inConfig[ref.Name]...)
		}
		for _, host := range hosts {
			namedBy[host] = append(namedBy[host], s.Name)
		}
	}
	return namedBy
}

// hostInText matches the host in "redis://cache", "postgres://user:password@db", "user@db" and "api:8080".
var hostInText = lazyregexp.New(`(?:://(?:[^/@]*@)?|@)([a-z0-9-]+)|([a-z0-9-]+):[0-9]`)

// hostsIn returns the host names in a text, each once.
func hostsIn(text string) (hosts []string) {
	for word := range strings.FieldsSeq(text) {
		if !strings.ContainsAny(word, ":@") {
			continue // this is much faster than the expression
		}
		for _, match := range hostInText.FindAllStringSubmatch(word, -1) {
			hosts = append(hosts, cmp.Or(match[1], match[2]))
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// isServing reports whether a service itself shows any sign of having clients.
func isServing(s *api.ServiceSpec) bool {
	hasHealthCheck := s.Task.Health != nil && s.Task.Health.Type != api.HealthNone
	return len(s.Ports) > 0 || len(s.Routes) > 0 || hasHealthCheck
}

// stopFirstUnlessChosen gives the order stop-first to the policies of a service that leave the order to orch.
func (s *Service) stopFirstUnlessChosen() {
	writtenUpdate, writtenRollback := s.writtenPolicy("update"), s.writtenPolicy("rollback")
	hasStrategy := writtenUpdate.GetParamsJson() != ""
	leavesOrder := writtenUpdate.GetOrder() == orderIfServing || (writtenUpdate.GetOrder() == "" && !hasStrategy)

	update, rollback := s.spec.Update, s.spec.Rollback
	if leavesOrder {
		update = stoppingFirst(update)
	}
	if writtenRollback.GetOrder() == orderIfServing || (writtenRollback.GetOrder() == "" && leavesOrder) {
		rollback = stoppingFirst(rollback)
	}
	if spec.LetsNoTaskStop(s.spec, update) || spec.LetsNoTaskStop(s.spec, rollback) {
		return // min_available says that somebody needs it
	}
	s.spec.Update, s.spec.Rollback = update, rollback
}

// stoppingFirst returns a policy like p with the order stop-first, which the engine may revise if it finds clients.
func stoppingFirst(p *api.RolloutPolicy) *api.RolloutPolicy {
	if p.Order == api.OrderStopFirst && !p.OverlapIfUnwritten {
		return p
	}
	p = proto.CloneOf(p)
	p.OverlapIfServing = p.Order == api.OrderStartFirst
	stopFirst.applyTo(p)
	return p
}

// writtenPolicy returns the rollout() that was passed for a parameter, or nil.
func (s *Service) writtenPolicy(param string) *api.RolloutPolicy {
	if v := passedAs[*Value](s.arguments, param); v != nil {
		return v.spec.(*api.RolloutPolicy)
	}
	return nil
}
