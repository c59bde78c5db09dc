package clusterapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi"
)

func (d *desk) isolate(nodes ...string) {
	for _, id := range nodes {
		set := &api.SetNode{Id: id, Facts: &api.NodeFacts{
			Runtimes: []*api.RuntimeFacts{{Name: "docker", Isolated: "it is rootless"}},
		}}
		if _, err := d.Propose(d.Context(), &api.Command{Kind: &api.Command_SetNode{SetNode: set}}); err != nil {
			d.Fatal(err)
		}
	}
}

func TestNodesThatCannotConnectToContainers(t *testing.T) {
	port := func(mode string, publish uint32) []*api.PortSpec {
		return []*api.PortSpec{{Target: 80, Publish: publish, Protocol: "tcp", Mode: mode}}
	}
	tcp := &api.HealthCheck{Type: "tcp", Port: 80}
	for _, c := range []struct {
		health *api.HealthCheck
		ports  []*api.PortSpec
		want   string // "": it is accepted
	}{
		{health: tcp, want: "can't connect to containers: it is rootless. Use health.cmd(),"},
		{ports: port("ingress", 8080), want: `has a published port, but node a can't connect`},
		{ports: port("ingress", 0)},
		{health: &api.HealthCheck{Type: "cmd", Command: []string{"true"}}, ports: port("host", 8080)},
	} {
		d := newDesk(t)
		d.isolate("a", "b")
		d.declare("never", "web:1")
		d.stack.Services[0].Task.Health, d.stack.Services[0].Ports = c.health, c.ports
		bundle := &api.Bundle{Hash: "b"}
		plan, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: bundle}))
		if err != nil {
			t.Fatal(err)
		}
		warnings := strings.Join(plan.Msg.Plan.Warnings, "\n")
		_, err = d.Apply(t.Context(), connect.NewRequest(&api.ApplyRequest{Bundle: bundle}))
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) ||
			!strings.Contains(warnings, c.want) {
			t.Errorf("plan warns %q, and run says %v; want %q", warnings, err, c.want)
		}
		d.apply(&api.ApplyRequest{Force: true})
		d.apply(&api.ApplyRequest{}) // an unchanged stack is left alone
	}

	d := newDesk(t)
	d.isolate("a")
	d.declare("never", "web:1")
	d.stack.Services[0].Task.Health, d.stack.Services[0].Replicas = tcp, 2
	d.apply(&api.ApplyRequest{})
	onA, onB := slices.Collect(d.View().TaskIDsOn("a")), slices.Collect(d.View().TaskIDsOn("b"))
	if len(onA) != 0 || len(onB) != 2 {
		t.Errorf("the isolated node has %q, the other one %q", onA, onB)
	}
}

// lateAgent is a watcher of a cluster whose nodes report once somebody waits for them.
type lateAgent struct{ *desk }

func (l lateAgent) Wake() <-chan struct{} {
	l.isolate("a", "b")
	changed := make(chan struct{})
	close(changed)
	return changed
}

func TestTheFirstReleaseWaitsForTheAgent(t *testing.T) {
	d := newDesk(t)
	d.Watch = func() clusterapi.Watcher { return lateAgent{d} }
	d.report(&api.NodeFacts{})
	d.declare("never", "web:1")
	d.stack.Services[0].Task.Health = &api.HealthCheck{Type: "tcp", Port: 80}
	_, err := d.Apply(t.Context(), connect.NewRequest(&api.ApplyRequest{Bundle: &api.Bundle{Hash: "b"}}))
	if !strings.Contains(fmt.Sprint(err), "can't connect to containers") {
		t.Errorf("got %v", err)
	}
}
