package clusterapi

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"orch/engine/api"
	"orch/engine/state"
)

// answering answers queries to nodes. One that isn't there never answers, and a nil answer is an error.
type answering map[string]*api.Answer

func (a answering) AwaitConnected(context.Context, string) bool { return true }

func (a answering) Ask(ctx context.Context, node string, _ *api.Ask) (*api.Answer, error) {
	answer, there := a[node]
	switch {
	case !there:
		<-ctx.Done()
		return nil, ctx.Err()
	case answer == nil:
		return nil, tooOld{}
	}
	return answer, nil
}

// tooOld is an agent's error, as the dispatcher returns it.
type tooOld struct{}

func (e tooOld) Error() string     { return "node n2: " + e.WithoutNode() }
func (tooOld) WithoutNode() string { return "its agent is too old to answer this" }

// A node that doesn't answer is named with its reason, and what nobody knows any more is left out.
func TestUsage(t *testing.T) {
	s := state.New()
	for i, c := range []*api.Command{
		{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "1", Name: "n1", Status: api.NodeUp}}},
		{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "2", Name: "n2", Status: api.NodeUp}}},
		{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "3", Name: "n3", Status: api.NodeUp}}},
		{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "4", Name: "n4", Status: api.NodeDown}}},
		{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
			Release: &api.Release{Stack: "app", Spec: &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{
				{Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: &api.TaskSpec{Runtime: api.RuntimeProcess}},
				{Name: "db", Mode: api.ModeReplicated, Replicas: 1, Task: &api.TaskSpec{Runtime: api.RuntimeProcess}},
			}}},
			Versions: map[string]string{"web": "v", "db": "v"},
		}}},
		{Kind: &api.Command_Changes{Changes: &api.Changes{
			PutSlots: []*api.Slot{
				{Id: "app/web.1", ServiceId: "app/web", Key: "1", Version: "v", NodeId: "1"},
				{Id: "app/db.1", ServiceId: "app/db", Key: "1", Version: "v", NodeId: "1"},
			},
			Create: []*api.Task{
				{Id: "app/web.1#1", SlotId: "app/web.1", ServiceId: "app/web", Version: "v", NodeId: "1"},
				{Id: "app/db.1#1", SlotId: "app/db.1", ServiceId: "app/db", Version: "v", NodeId: "1"},
			},
		}}},
	} {
		c.Version = state.CommandSet
		if r := s.Apply(uint64(i+1), c); r.Err != nil {
			t.Fatal(r.Err)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		nodes := answering{"1": {Usage: &api.NodeUsage{
			Tasks: []*api.TaskUsage{{TaskId: "app/web.1#1"}, {TaskId: "app/db.1#1"}, {TaskId: "app/gone.1#1"}},
			Services: []*api.ServiceTraffic{
				{Service: "app/web", Version: "v"}, {Service: "app/web", Version: "older"},
				{Service: "app/db", Version: "v"},
			},
			Traffic: &api.TrafficHistory{Versions: []*api.VersionTraffic{
				{Service: "app/web", Version: "older"}, {Service: "app/db", Version: "v"}, {Service: "app/gone"},
			}},
		}}, "2": nil}
		got := Usage(t.Context(), s.View(), nodes, &api.UsageQuery{History: true, Service: "app/web"})
		if all := got.Nodes["n1"].GetTraffic().GetVersions(); len(all) != 1 || all[0].Version != "older" {
			t.Errorf("got the traffic history %v", all)
		}
		if names := slices.Collect(maps.Keys(got.Nodes)); !slices.Equal(names, []string{"n1"}) {
			t.Errorf("got answers of %v", names)
		}
		if n := got.Nodes["n1"]; len(n.GetTasks()) != 1 || len(n.GetServices()) != 1 {
			t.Errorf("got %v", n)
		}
		for node, want := range map[string]string{
			"n2": "its agent is too old", "n3": "it did not answer within 2s", "n4": "it is down",
		} {
			if !strings.HasPrefix(got.Silent[node], want) {
				t.Errorf("%s: %q, want %q", node, got.Silent[node], want)
			}
		}
	})
}
