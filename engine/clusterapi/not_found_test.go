package clusterapi_test

import (
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi"
)

// unfit implements clusterapi.Engines for ListNodes.
type unfit struct{ engines }

type engines = clusterapi.Engines

func (unfit) Unfit() map[string]string { return nil }

// A node that was admitted and hasn't connected yet isn't down.
func TestJoining(t *testing.T) {
	d := newDesk(t)
	d.Engines = unfit{}
	put := &api.Node{Id: "c", Name: "c", Role: "agent", Availability: "active", Status: "down", EngineAddress: "c:1"}
	if _, err := d.Propose(t.Context(), &api.Command{Kind: &api.Command_PutNode{PutNode: put}}); err != nil {
		t.Fatal(err)
	}
	status := func() string {
		t.Helper()
		r, err := d.ListNodes(t.Context(), connect.NewRequest(&api.ListNodesRequest{}))
		if err != nil {
			t.Fatal(err)
		}
		return r.Msg.Nodes[2].Status
	}
	if got := status(); got != "joining" {
		t.Errorf("it is %s", got)
	}
	_, err := d.UpdateNode(t.Context(), connect.NewRequest(&api.UpdateNodeRequest{Node: "c", Role: "engine"}))
	if err == nil || !strings.Contains(err.Error(), "engine: it has not connected yet; try again once it is up") {
		t.Errorf("promoted: %v", err)
	}
	for _, is := range []string{"up", "down"} {
		set := &api.SetNode{Id: "c", Status: is, Facts: &api.NodeFacts{Hostname: "c"}}
		if _, err := d.Propose(t.Context(), &api.Command{Kind: &api.Command_SetNode{SetNode: set}}); err != nil {
			t.Fatal(err)
		}
		if got := status(); got != is {
			t.Errorf("it is %s, want %s", got, is)
		}
	}
}

// The error for an unknown name has the most similar one, or the command that lists them.
func TestNotFound(t *testing.T) {
	d := newDesk(t)
	d.declare("never", "web:1", "db:1")
	d.apply(&api.ApplyRequest{Bundle: &api.Bundle{Hash: "x"}})
	ctx := t.Context()
	tasks := func(r *api.ListTasksRequest) error { _, err := d.ListTasks(ctx, connect.NewRequest(r)); return err }
	scale := func(id string) error {
		_, err := d.ScaleService(ctx, connect.NewRequest(&api.ScaleServiceRequest{Service: id, Replicas: 2}))
		return err
	}
	_, set := d.SetStack(ctx, connect.NewRequest(&api.SetStackRequest{Name: "ss", Action: "stop"}))
	_, signal := d.SignalRollout(ctx, connect.NewRequest(&api.SignalRolloutRequest{Service: "s/wbe", Signal: "pause"}))
	_, drain := d.UpdateNode(ctx, connect.NewRequest(&api.UpdateNodeRequest{Node: "aa", Availability: "drain"}))
	_, secret := d.RemoveSecret(ctx, connect.NewRequest(&api.RemoveSecretRequest{Name: "key"}))
	_, operator := d.DeleteOperator(ctx, connect.NewRequest(&api.DeleteOperatorRequest{Name: "ci"}))
	for _, c := range []struct {
		err  error
		want string
	}{
		{tasks(&api.ListTasksRequest{Stack: "z"}), `there is no stack "z"; did you mean "s"?`},
		{tasks(&api.ListTasksRequest{Stack: "shop"}), "there is no stack \"shop\"; `orch stack ls` lists them"},
		{tasks(&api.ListTasksRequest{Service: "s/wep"}), `there is no service "s/wep"; did you mean "s/web"?`},
		{tasks(&api.ListTasksRequest{Node: "n1"}), "there is no node \"n1\"; `orch node ls` lists them"},
		{scale("ss/web"), `there is no service "ss/web"; did you mean "s/web"?`},
		{scale("s/nothing"), "there is no service \"s/nothing\"; `orch service ls` lists them"},
		{set, `there is no stack "ss"; did you mean "s"?`},
		{signal, `there is no service "s/wbe"; did you mean "s/web"?`},
		{drain, `there is no node "aa"; did you mean "a"?`},
		{secret, "there is no secret \"key\"; `orch secret ls` lists them"},
		{operator, "there is no operator \"ci\"; `orch operator ls` lists them"},
	} {
		if connect.CodeOf(c.err) != connect.CodeNotFound || !strings.HasSuffix(fmt.Sprint(c.err), c.want) {
			t.Errorf("got  %v\nwant %s", c.err, c.want)
		}
	}
}
