package endpoints

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// forwardAuth returns the forward_auth of a route of a service as rules have it: with the id of the authentication
// service. If that is stopped or doesn't exist, it names none, and requests are refused instead of held.
func (t *table) forwardAuth(s *api.EndpointService, r *api.RouteSpec) *api.ForwardAuth {
	if r.ForwardAuth.GetService() == "" {
		return r.ForwardAuth
	}
	a := proto.CloneOf(r.ForwardAuth)
	if stack, _, _ := strings.Cut(s.Id, "/"); !strings.Contains(a.Service, "/") {
		a.Service = stack + "/" + a.Service
	}
	if to := t.services[a.Service]; to == nil || to.Idle {
		a.Service = ""
	}
	return a
}

// authTargets returns the tasks that check the requests of a rule. While a rollout gives one version of their service
// all the traffic, the other one checks none.
func (t *table) authTargets(
	rule *api.Rule, byService map[string][]*api.Endpoint, node string, local map[string]Local,
) []*api.Target {
	s := t.services[rule.ForwardAuth.GetService()]
	if s == nil {
		return nil
	}
	all := t.targets(byService[s.Id], &api.PortSpec{Target: rule.ForwardAuth.Port}, node, local)
	preferred := slices.DeleteFunc(slices.Clone(all), func(to *api.Target) bool { return isSteeredAway(s, to) })
	if len(preferred) == 0 {
		return all
	}
	return preferred
}

// isSteeredAway reports whether a rollout gives all of a service's traffic to the version that a target doesn't have.
func isSteeredAway(s *api.EndpointService, target *api.Target) bool {
	if !s.Steered {
		return false
	}
	if target.Fresh {
		return s.NewPercent == 0
	}
	return s.NewPercent == 100
}
