package schedule_test

import (
	"fmt"
	"testing"

	"orch/engine/api"
)

// TestSpreadOverManyKeys checks that two nodes take turns, however many keys tell them apart.
func TestSpreadOverManyKeys(t *testing.T) {
	nodes := []*api.Node{node("a", 1, 1, "k0=a"), node("b", 1, 1, "k0=b")}
	s := service("app/web")
	for key := range 8 {
		s.Spec.Placement.Spread = append(s.Spec.Placement.Spread, fmt.Sprintf("node.labels.k%d", key))
		for i, d := range placeOn(nodes, nil, nil, requests(s, 2000)) {
			if want := nodes[i%2].Id; d.Node != want {
				t.Errorf("with %d keys, task %d is on %q, want %q", key+1, i+1, d.Node, want)
				break
			}
		}
	}
}

// TestSpreadOverValuesWithSlashes checks that the zone "eu/1" isn't confused with rack 1 of the zone "eu".
func TestSpreadOverValuesWithSlashes(t *testing.T) {
	nodes := []*api.Node{node("a", 1, 1, "zone=eu", "rack=1"), node("b", 1, 1, "zone=eu/1", "rack=1")}
	s := service("app/web")
	s.Spec.Placement.Spread = []string{"node.labels.zone", "node.labels.rack"}
	tasks := map[string]int{}
	for _, d := range placeOn(nodes, nil, nil, requests(s, 8)) {
		tasks[d.Node]++
	}
	if tasks["a"] != 4 || tasks["b"] != 4 {
		t.Errorf("got %v, want 4 tasks on each node", tasks)
	}
}
