package state_test

import (
	"bytes"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

func shared(names ...string) (all []*api.NetworkSpec) {
	for _, n := range names {
		all = append(all, &api.NetworkSpec{Name: n, Shared: !spec.IsInOtherStack(n), External: spec.IsInOtherStack(n)})
	}
	return all
}

func (l *log) remove(stack string) error {
	return l.do(&api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{
		Name: stack, Action: api.StackRemove,
	}}})
}

// Services of several stacks get their addresses from the one network that they share.
func TestSharedNetwork(t *testing.T) {
	l := &log{State: state.New()}
	if err := l.release("infra", shared("net"), "db"); err != nil {
		t.Fatal(err)
	}
	if err := l.release("shop", shared("infra/net"), "db", "web"); err != nil {
		t.Fatal(err)
	}
	if n := l.View().Networks(); len(n) != 1 || n[0].Id != "infra/net" {
		t.Fatalf("networks: %v", n)
	}
	subnet := netip.MustParsePrefix(l.View().Network("infra/net").Subnet)
	seen := map[string]string{}
	for id, name := range map[string]string{"infra/db": "net", "shop/db": "infra/net", "shop/web": "infra/net"} {
		a := l.View().Service(id).Addresses[name]
		if p, err := netip.ParseAddr(a); err != nil || !subnet.Contains(p) || seen[a] != "" {
			t.Errorf("%s has %q, %s too", id, a, seen[a])
		}
		seen[a] = id
	}
	slot := state.SlotID("shop/web", "1")
	l.changes(&api.Changes{
		PutSlots: []*api.Slot{{Id: slot, ServiceId: "shop/web", Key: "1", Version: "v1"}},
		Create: []*api.Task{{Id: slot + "#1", SlotId: slot, ServiceId: "shop/web", Attempt: 1, Version: "v1",
			Status: &api.TaskStatus{}}},
	})
	if a := l.View().Task(slot + "#1").Addresses["infra/net"]; a == "" || seen[a] != "" {
		t.Errorf("a task has %q", a)
	}
}

// A network stays, and stays shared, while another stack uses it, or may be rolled back to it.
func TestASharedNetworkStays(t *testing.T) {
	l := &log{State: state.New()}
	is := func(what string, err error, want string) {
		t.Helper()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", what, err, want)
		}
	}
	unshared := []*api.NetworkSpec{{Name: "net"}}
	is("first", l.release("infra", unshared, "db"), "")
	is("not shared", l.release("shop", shared("infra/net"), "web"), `stack "infra" doesn't share it`)
	is("shared", l.release("infra", shared("net"), "db"), "")
	is("unshared, unused", l.release("infra", unshared, "db"), "")
	is("not shared again", l.release("shop", shared("infra/net"), "web"), `stack "infra" doesn't share it`)
	is("shared", l.release("infra", shared("net"), "db"), "")
	is("joined", l.release("shop", shared("infra/net"), "web"), "")
	used := `network "infra/net" is used by shop/web`
	is("unshared", l.release("infra", unshared, "db"), used)
	is("not declared", l.release("infra", nil, "db"), used)
	is("removed", l.remove("infra"), used)
	is("stopped", l.do(&api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{
		Name: "infra", Action: api.StackStop,
	}}}), "")
	is("shop is removed", l.remove("shop"), "")
	is("removed", l.remove("infra"), "")
	is("its stack is removed", l.release("other", shared("infra/net"), "web"), `there is no stack "infra"`)
}

// A release that is rolled back shares what the one before it shared.
func TestSharingIsRolledBack(t *testing.T) {
	l := &log{State: state.New()}
	ends := func(number uint64, outcome string) {
		l.changes(&api.Changes{Releases: []*api.ReleaseChange{{Stack: "infra", Number: number, Outcome: outcome}}})
	}
	l.release("infra", shared("net"), "db")
	ends(1, api.OutcomeSucceeded)
	l.release("infra", []*api.NetworkSpec{{Name: "net"}}, "db", "another")
	if l.View().Network("infra/net").Spec.Shared {
		t.Error("the new release shares it")
	}
	ends(2, api.OutcomeRolledBack)
	if !l.View().Network("infra/net").Spec.Shared {
		t.Error("it isn't shared after the rollback")
	}
}

// Releases and removals of stacks that join each other's networks, in any order, give the same state on
// every engine, and never a service on a network that isn't there.
func TestSharedNetworksInAnyOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := &log{State: state.New()}, state.New()
		stacks := []string{"x", "y", "z"}
		for range rapid.IntRange(1, 25).Draw(t, "steps") {
			stack := rapid.SampledFrom(stacks).Draw(t, "stack")
			var c *api.Command
			switch rapid.IntRange(0, 5).Draw(t, "what") {
			case 0:
				c = &api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{
					Name: stack, Action: rapid.SampledFrom([]string{"stop", "start", "remove"}).Draw(t, "action"),
				}}}
			case 1:
				c = &api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{
					DeleteServices: []string{stack + "/web"}, DeleteStacks: []string{stack},
				}}}
			case 2:
				c = &api.Command{Kind: &api.Command_Changes{Changes: &api.Changes{Releases: []*api.ReleaseChange{{
					Stack: stack, Number: a.View().Stack(stack).GetRelease(),
					Outcome: rapid.SampledFrom([]string{
						api.OutcomeSucceeded, api.OutcomeFailed, api.OutcomeRolledBack,
					}).Draw(t, "outcome"),
				}}}}}
			default:
				c = drawShared(t, a.View(), stack)
			}
			c.Version, c.Time = state.CommandSet, timestamppb.New(at(int64(a.index)).AsTime())
			a.index++
			err := a.Apply(a.index, proto.CloneOf(c)).Err
			if other := b.Apply(a.index, proto.CloneOf(c)).Err; errText(err) != errText(other) {
				t.Fatalf("%v, elsewhere %v", err, other)
			}
			for _, svc := range a.View().Services() {
				for _, n := range svc.Spec.GetTask().GetNetworks() {
					if id := state.NetworkID(svc.Stack, n); !svc.Removed && a.View().Network(id) == nil {
						t.Fatalf("after %v: service %s is on network %s, which is gone", c, svc.Id, id)
					}
				}
			}
		}
		if !bytes.Equal(snapshot(t, a.State), snapshot(t, b)) {
			t.Fatal("two engines differ")
		}
	})
}

// drawShared draws a release of a service on networks of its own and other stacks.
func drawShared(t *rapid.T, v state.View, stack string) *api.Command {
	s := &api.StackSpec{Name: stack}
	task := &api.TaskSpec{Runtime: api.RuntimeDocker, Image: rapid.SampledFrom([]string{"v1", "v2"}).Draw(t, "image")}
	for _, of := range []string{"x", "y", "z"} {
		name := of + "/n"
		if of == stack {
			name = "n"
		}
		if rapid.Bool().Draw(t, "on "+name) {
			s.Networks = append(s.Networks, &api.NetworkSpec{
				Name: name, External: of != stack, Shared: of == stack && rapid.IntRange(0, 3).Draw(t, "shared") > 0,
			})
			task.Networks = append(task.Networks, name)
		}
	}
	s.Services = []*api.ServiceSpec{{Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: task}}
	return &api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release:  &api.Release{Stack: stack, Spec: s},
		Versions: map[string]string{"web": spec.Version(task)}, BaseRelease: v.Stack(stack).GetRelease(),
	}}}
}

func TestOwnConsoleIsNoUserElsewhere(t *testing.T) {
	h := &history{T: t, State: state.New(), set: state.CommandSet}
	h.applyText(`put_node {id: "a" name: "a"}`)
	h.declare(`networks {name: "n" shared: true} services {name: "web" task {networks: "n"}}`)
	h.applyText(`start_console {service_id: "app/web" number: 1 node_id: "a" task {networks: "n"}}`)
	require.NotEmpty(t, h.View().Consoles()[0].Addresses)
	require.Empty(t, h.View().UsersElsewhere(h.View().Network("app/n")))
}
