package dispatch_test

import (
	"context"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// follower is an agent that applies the endpoint table.
func (r *rig) follower(id string) *agent {
	r.Helper()
	return r.greet(&api.Hello{NodeId: id, Name: id, Follows: true})
}

// endpoints returns the next message about the endpoint table. It skips messages about nodes alone,
// whose times depend on how busy the machine is.
func (a *agent) endpoints() *api.Endpoints {
	a.Helper()
	for {
		if m := a.next().GetEndpoints(); m != nil && (m.Full || len(m.Endpoints)+len(m.RemovedEndpoints) > 0) {
			m.Endpoints, m.Services = once(m.Endpoints), once(m.Services)
			m.RemovedEndpoints = slices.Compact(m.RemovedEndpoints)
			return m
		}
	}
}

// once drops the repetitions of rows that are in several topics.
func once[T proto.Message](rows []T) (all []T) {
	for _, r := range rows {
		if !slices.ContainsFunc(all, func(o T) bool { return proto.Equal(o, r) }) {
			all = append(all, r)
		}
	}
	return all
}

func (a *agent) followed(epoch uint64, inFlight map[string]uint32) {
	a.send(&api.AgentMessage{
		Kind: &api.AgentMessage_Followed{Followed: &api.Followed{Epoch: epoch, InFlight: inFlight}},
	})
}

func ready(id, address string) *api.TaskStatus {
	s := running(id)
	s.ReadySince, s.Address = timestamppb.Now(), address
	return s
}

// Agents get the whole table, then its changes; the engine knows the epoch that all of them have
// applied.
func TestEndpointsAreFollowed(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.deploy(2)
		one := r.assign(1, "n1")
		a := r.follower("n1")
		m := a.endpoints()
		if !m.Full || len(m.Endpoints) != 1 || !m.Endpoints[0].Starting || m.Endpoints[0].Addresses["web/net"] == "" ||
			len(m.Networks) != 1 || len(m.Services) != 1 || m.Services[0].Addresses["web/net"] == "" || m.Epoch == 0 {
			t.Fatalf("at first %v", m)
		}
		if f := r.d.Followed(); f.Applied != 0 {
			t.Errorf("before it said anything: %v", f)
		}
		a.followed(m.Epoch, nil)
		a.report(ready(one, "10.0.0.1"))
		m = a.endpoints()
		if m.Full || len(m.Endpoints) != 1 || m.Endpoints[0].TaskId != one || m.Endpoints[0].Address != "10.0.0.1" ||
			m.Endpoints[0].NodeId != "n1" || m.Endpoints[0].Draining || m.Endpoints[0].Starting {
			t.Fatalf("once it is ready: %v", m)
		}
		epoch := r.task(one).Epoch
		if m.Epoch < epoch || epoch == 0 {
			t.Errorf("the message is of epoch %d, the task of %d", m.Epoch, epoch)
		}
		r.assign(2, "n2")
		m = a.endpoints()
		b := r.follower("n2")
		whole := b.endpoints()
		if !whole.Full || len(whole.Endpoints) != 2 {
			t.Errorf("to another node: %v", whole)
		}
		b.followed(whole.Epoch, nil)
		r.eventually("b has followed", func() bool { return r.d.Followed().Applied > 0 })
		if f := r.d.Followed(); f.Applied >= epoch {
			t.Errorf("a hasn't followed: %v", f)
		}
		a.followed(m.Epoch, nil)
		r.eventually("both have followed", func() bool { return r.d.Followed().Applied >= epoch })

		r.do(&api.Command{Kind: &api.Command_Changes{
			Changes: &api.Changes{Change: []*api.TaskChange{{Id: one, Desired: api.TaskDesired_TASK_DESIRED_STOP}}},
		}})
		for _, x := range []*agent{a, b} {
			if m = x.endpoints(); len(m.Endpoints) != 1 || !m.Endpoints[0].Draining {
				t.Errorf("draining: %v", m)
			}
			x.followed(m.Epoch, map[string]uint32{one: 2})
		}
		r.eventually("what is in flight is summed up", func() bool { return r.d.Followed().InFlight[one] == 4 })
		select {
		case <-r.d.News():
		default:
			t.Error("nobody was told")
		}
		r.do(&api.Command{
			Kind: &api.Command_Changes{Changes: &api.Changes{Change: []*api.TaskChange{{Id: one, Drained: true}}}},
		})
		if m = a.endpoints(); len(m.Endpoints) != 1 || !m.Endpoints[0].Starting || m.Endpoints[0].Draining {
			t.Errorf("drained: %v", m)
		}
		ended := running(one)
		ended.State = api.TaskState_TASK_STATE_STOPPED
		a.report(ended)
		if m = a.endpoints(); len(m.Endpoints) != 0 || len(m.RemovedEndpoints) != 1 || m.RemovedEndpoints[0] != one {
			t.Errorf("ended: %v", m)
		}
		// A disconnected node counts until it is down.
		b.leave()
		r.eventually("b is missed", func() bool { return r.d.Followed().Applied == 0 })
		r.do(&api.Command{Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: "n2", Status: "down"}}})
		if f := r.d.Followed(); f.Applied == 0 || f.Applied == math.MaxUint64 {
			t.Errorf("without b: %v", f)
		}
	})
}

// Older agents, which don't know the table, are not waited for.
func TestWhoDoesNotFollowIsNotWaitedFor(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.hello("n1")
		r.deploy(1)
		epoch := r.task(r.assign(1, "n1")).Epoch
		r.eventually("it counts as applied", func() bool { return r.d.Followed().Applied >= epoch })
	})
}

// A node that doesn't need a change isn't waited for. Before it is asked for a service's address, it gets the service.
func TestNodeWithoutNeed(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.hello("n1")
		b := r.follower("n2")
		r.deploy(1)
		m := b.next().GetEndpoints()
		for len(m.GetNetworks()) == 0 {
			m = b.next().GetEndpoints()
		}
		b.followed(m.Epoch, nil)
		epoch := r.task(r.assign(1, "n1")).Epoch
		r.eventually("it counts as applied", func() bool {
			select {
			case got := <-b.got:
				if m := got.GetEndpoints(); m != nil { // about nodes
					require.Empty(t, m.Endpoints)
					b.followed(m.Epoch, nil)
				}
			default:
			}
			return r.d.Followed().Applied >= epoch
		})

		ctx, cancel := context.WithCancel(t.Context())
		cancel() // the answer isn't awaited
		_, _ = r.d.Ask(ctx, "n2", &api.Ask{What: &api.Ask_Address{Address: &api.AddressQuery{Service: "web/app"}}})
		endpoints := 0
		for m := b.next(); m.GetAsk() == nil; m = b.next() {
			endpoints += len(m.GetEndpoints().GetEndpoints())
		}
		require.Equal(t, 1, endpoints)
	})
}

// What agents repeat when they connect again doesn't enter the log.
func TestKnownStatusesAreNotWrittenAgain(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		r.deploy(1)
		status := ready(r.assign(1, "n1"), "10.0.0.1")
		r.hello("n1", status).leave()
		require.EqualValues(t, 1, r.gate.reports.Load())
		r.hello("n1", status)
		require.EqualValues(t, 1, r.gate.reports.Load())
	})
}
