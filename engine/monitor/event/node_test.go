package event_test

import (
	"strings"
	"testing"

	"orch/engine/api"
	"orch/engine/monitor/event"
	"orch/engine/state"
)

func TestRuntimeEvents(t *testing.T) {
	node := func(status, docker string) *api.Node {
		return &api.Node{Status: status, Facts: &api.NodeFacts{Runtimes: []*api.RuntimeFacts{
			{Name: api.RuntimeDocker, Error: docker}, {Name: api.RuntimeProcess},
		}}}
	}
	for _, c := range []struct {
		before, after *api.Node
		want          string
	}{
		{node("up", ""), node("up", "no answer"), "node.runtime_down no answer"},
		{node("up", "no answer"), node("up", "timed out"), ""},
		{node("up", "no answer"), node("up", ""), "node.runtime_up docker can be used again"},
		{node("down", ""), node("up", "no answer"), "node.up , node.runtime_down no answer"},
		{&api.Node{Status: "down"}, node("up", "it has none"), "node.up "},
		// An agent whose Docker hangs connects before it knows its runtimes.
		{&api.Node{Status: "up", Facts: &api.NodeFacts{}}, node("up", "timed out"), "node.runtime_down timed out"},
	} {
		var got []string
		for _, e := range event.Describe(state.Delta{Before: c.before, After: c.after}) {
			got = append(got, e.Type+" "+e.Message)
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("from %v to %v: %q, want %q", c.before, c.after, got, c.want)
		}
	}
}
