package cluster

import (
	"context"
	"net"
	"strconv"
	"strings"
	"testing"

	"orch/engine/api"
)

func TestQuorumWarnings(t *testing.T) {
	for states, warns := range map[string]bool{ // the first engine is removed
		"leader":                               false,
		"voter leader":                         true,
		"voter leader voter":                   true,
		"unreachable leader voter":             true,
		"voter leader voter voter":             false,
		"voter leader voter joining":           true,
		"voter leader voter voter unreachable": true,
	} {
		var engines []*api.EngineStatus
		for i, state := range strings.Fields(states) {
			engines = append(engines, &api.EngineStatus{NodeId: strconv.Itoa(i), Name: "n", State: state})
		}
		if got := quorumWarnings(&api.Node{Id: "0", Role: api.RoleEngine}, engines); (got != nil) != warns {
			t.Errorf("%s: %q", states, got)
		}
		if got := quorumWarnings(&api.Node{Id: "worker"}, engines); got != nil {
			t.Errorf("%s, and a worker is removed: %q", states, got)
		}
	}
}

func TestDNSWarnings(t *testing.T) {
	records := map[string][]string{
		"n3.test": {"10.0.0.3"}, "both.test": {"10.0.0.1", "10.0.0.3"}, "other.test": {"10.0.0.1"},
		"orch-check.nat.test": {"192.0.2.3"},
	}
	lookup := func(_ context.Context, host string) ([]string, error) {
		if records[host] == nil {
			return nil, &net.DNSError{IsNotFound: host == "none.test"}
		}
		return records[host], nil
	}
	var routes []*api.RouteStatus
	for _, host := range []string{"*.nat.test", "both.test", "both.test", "none.test", "other.test", "slow.test"} {
		routes = append(routes, &api.RouteStatus{Host: host})
	}
	n := &api.Node{Name: "n3", Facts: &api.NodeFacts{Address: "n3.test", Plane: &api.PlaneFacts{Behind: "192.0.2.3"}}}
	got := dnsWarnings(t.Context(), n, routes, lookup)
	if len(got) != 2 || !strings.Contains(got[0], "at n3 for *.nat.test, both.test: ") ||
		!strings.HasSuffix(got[1], "at n3 for slow.test") {
		t.Errorf("got %q", got)
	}
}
