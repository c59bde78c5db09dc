package dispatch

import (
	"slices"
	"testing"

	"orch/engine/api"
)

// cors() has no fields, and still needs an agent that knows it.
func TestAccessOptionsOfOlderAgents(t *testing.T) {
	for _, r := range routesFor(10, []*api.RouteSpec{
		{ForwardAuth: &api.ForwardAuth{Service: "sso"}}, {Cors: &api.Cors{}}, {RateLimit: &api.RateLimit{Requests: 1}},
	}) {
		if !slices.Equal(r.Allow, []string{nobody}) {
			t.Errorf("an agent of set 10 gets %v", r)
		}
	}
}

// An agent that doesn't know client_ca would admit everybody.
func TestRoutesOfOlderAgents(t *testing.T) {
	routes := []*api.RouteSpec{{Host: "shop.test", Path: "/"}, {Host: "shop.test", Path: "/admin", ClientCa: "staff"}}
	for set, want := range map[uint32][]string{5: {nobody}, 6: nil, api.CommandSet: nil, api.CommandSet + 1: nil} {
		got := routesFor(uint32(variantOf(&api.Node{Facts: &api.NodeFacts{CommandSet: set}}).commandSet), routes)
		if len(got) != 2 || got[0] != routes[0] || got[1].Path != "/admin" || !slices.Equal(got[1].Allow, want) {
			t.Errorf("an agent of set %d gets %v", set, got)
		}
	}
	if routes[1].Allow != nil {
		t.Error("the service's row was changed")
	}
}
