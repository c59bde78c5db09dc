package quorum_test

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/membership/quorum"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

func engine(id string) *api.Node { return &api.Node{Id: id, Role: "engine"} }
func agent(id string) *api.Node  { return &api.Node{Id: id, Role: "agent"} }

func voter(id string) quorum.Server { return quorum.Server{ID: id, Address: id + ":1", Voter: true} }

func heard(ids ...string) map[string]quorum.Announcement {
	all := map[string]quorum.Announcement{}
	for _, id := range ids {
		all[id] = quorum.Announcement{At: now, Address: id + ":1", Applied: 1000}
	}
	return all
}

func TestNext(t *testing.T) {
	late := heard("a", "b")
	late["b"] = quorum.Announcement{At: now.Add(-quorum.Fresh), Address: "b:1", Applied: 1000}
	rejoining := heard("a", "b")
	b := rejoining["b"]
	b.Rejoining = true
	rejoining["b"] = b
	copying := heard("a", "b")
	copying["b"] = quorum.Announcement{At: now, Address: "b:1", Applied: 1000, LacksImages: true}
	behind := heard("a", "b")
	behind["b"] = quorum.Announcement{At: now, Address: "b:1", Applied: 10}
	moved := heard("a", "b")
	moved["b"] = quorum.Announcement{At: now, Address: "b:2", Applied: 1000}
	joining := []quorum.Server{voter("a"), {ID: "b", Address: "b:1"}}
	both := []*api.Node{engine("a"), engine("b")}
	for name, tc := range map[string]struct {
		nodes   []*api.Node
		servers []quorum.Server
		heard   map[string]quorum.Announcement
		want    *quorum.Step
	}{
		"nothing to do": {both, []quorum.Server{voter("a"), voter("b")}, heard("a", "b"), nil},
		"a new one is added": {
			both, []quorum.Server{voter("a")}, heard("a", "b"),
			&quorum.Step{Action: quorum.Add, ID: "b", Address: "b:1"},
		},
		"but not before it is there": {both, []quorum.Server{voter("a")}, heard("a"), nil},
		"or when it is gone again":   {both, []quorum.Server{voter("a")}, late, nil},
		"it votes once it has caught up": {
			both, joining, heard("a", "b"), &quorum.Step{Action: quorum.Promote, ID: "b", Address: "b:1", Voter: true},
		},
		"and not before": {both, joining, behind, nil},
		"nor with a new log that doesn't reach its removal": {both, joining, rejoining, nil},
		"nor if it is cut off from the leader":              {both, joining, withCutOff("b", heard("a", "b")), nil},
		"nor without the layers of images":                  {both, joining, copying, nil},
		"a demoted one goes": {
			[]*api.Node{engine("a"), agent("b")}, []quorum.Server{voter("a"), voter("b")},
			heard("a", "b"), &quorum.Step{Action: quorum.Remove, ID: "b"},
		},
		"a removed one, too": {
			[]*api.Node{engine("a")}, []quorum.Server{voter("a"), voter("b")},
			heard("a"), &quorum.Step{Action: quorum.Remove, ID: "b"},
		},
		"it has moved": {
			both, []quorum.Server{voter("a"), voter("b")}, moved,
			&quorum.Step{Action: quorum.Move, ID: "b", Address: "b:2", Voter: true},
		},
	} {
		got := quorum.Next(tc.nodes, tc.servers, tc.heard, 1000, now)
		if (got == nil) != (tc.want == nil) || got != nil && *got != *tc.want {
			t.Errorf("%s: %+v, want %+v", name, got, tc.want)
		}
	}
}

// withCutOff marks the announcement of one engine as having come through another.
func withCutOff(id string, all map[string]quorum.Announcement) map[string]quorum.Announcement {
	a := all[id]
	a.IsCutOff = true
	all[id] = a
	return all
}

func withFullDisk(id string, all map[string]quorum.Announcement) map[string]quorum.Announcement {
	a := all[id]
	a.CannotWrite = true
	all[id] = a
	return all
}

func TestRemoval(t *testing.T) {
	three := []quorum.Server{voter("a"), voter("b"), voter("c")}
	for name, tc := range map[string]struct {
		id      string
		servers []quorum.Server
		heard   map[string]quorum.Announcement
		ok      bool
	}{
		"one of three":                     {"a", three, heard("a", "b", "c"), true},
		"the dead one of three":            {"c", three, heard("a", "b"), true},
		"a live one while another is dead": {"a", three, heard("a", "b"), false},
		"one while another is cut off":     {"c", three, withCutOff("b", heard("a", "b", "c")), false},
		"the one that is cut off":          {"b", three, withCutOff("b", heard("a", "b", "c")), true},
		"one while another can't write":    {"c", three, withFullDisk("b", heard("a", "b", "c")), false},
		"the one that can't write":         {"b", three, withFullDisk("b", heard("a", "b", "c")), true},
		"one of two":                       {"b", three[:2], heard("a", "b"), true},
		"the live one of two":              {"b", three[:2], heard("b"), false},
		"the last":                         {"a", three[:1], heard("a"), false},
		"one that doesn't vote":            {"d", three, heard("a"), true},
	} {
		nodes := []*api.Node{engine("a"), engine("b"), engine("c")}
		if err := quorum.Removal(tc.id, nodes, tc.servers, tc.heard, now); (err == nil) != tc.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// An engine that was just demoted or removed is one of raft's servers for a moment longer.
func TestRemovalWhileAnotherEngineLeaves(t *testing.T) {
	three := []quorum.Server{voter("a"), voter("b"), voter("c")}
	for name, tc := range map[string]struct {
		nodes   []*api.Node
		servers []quorum.Server
		heard   map[string]quorum.Announcement
		ok      bool
	}{
		"one stays":            {[]*api.Node{engine("a"), agent("b"), engine("c")}, three, heard("a", "b", "c"), true},
		"the other is demoted": {[]*api.Node{engine("a"), agent("b")}, three[:2], heard("a", "b"), false},
		"the other is removed": {[]*api.Node{engine("a")}, three[:2], heard("a", "b"), false},
		"a dead one leaves":    {[]*api.Node{engine("a"), engine("b"), agent("c")}, three, heard("a", "b"), false},
	} {
		if err := quorum.Removal("a", tc.nodes, tc.servers, tc.heard, now); (err == nil) != tc.ok {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestStepsComeToAnEnd checks that from any set of servers the steps end with the engines that are
// wanted and reachable, and that no step adds a vote that can't be reached.
func TestStepsComeToAnEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var nodes []*api.Node
		known := map[string]quorum.Announcement{}
		var servers []quorum.Server
		for i := range rapid.IntRange(1, 7).Draw(t, "nodes") {
			id := fmt.Sprint("n", i)
			if rapid.Bool().Draw(t, "node") {
				nodes = append(nodes, &api.Node{
					Id: id, Role: rapid.SampledFrom([]string{"engine", "agent"}).Draw(t, "role"),
				})
			}
			if rapid.Bool().Draw(t, "heard") {
				known[id] = quorum.Announcement{
					At: now, Address: rapid.SampledFrom([]string{"x:1", "y:1"}).Draw(t, "address"), Applied: 5000,
				}
			}
			if rapid.Bool().Draw(t, "server") {
				servers = append(servers, quorum.Server{ID: id, Address: "x:1", Voter: rapid.Bool().Draw(t, "voter")})
			}
		}
		for range 100 {
			s := quorum.Next(nodes, servers, known, 5000, now)
			if s == nil {
				for _, n := range nodes {
					_, there := known[n.Id]
					in := false
					for _, s := range servers {
						in = in || s.ID == n.Id && (s.Voter || !there)
					}
					if n.Role == "engine" && there && !in {
						t.Fatalf("%s is wanted and there, and doesn't vote: %v", n.Id, servers)
					}
				}
				return
			}
			kept := servers[:0:0]
			for _, old := range servers {
				if old.ID != s.ID {
					kept = append(kept, old)
				}
			}
			servers = kept
			switch s.Action {
			case quorum.Add:
				servers = append(servers, quorum.Server{ID: s.ID, Address: s.Address})
			case quorum.Promote, quorum.Move:
				if _, there := known[s.ID]; !there {
					t.Fatalf("%+v of one that isn't there", s)
				}
				servers = append(servers, quorum.Server{ID: s.ID, Address: s.Address, Voter: s.Voter})
			}
		}
		t.Fatal("the steps don't come to an end")
	})
}
