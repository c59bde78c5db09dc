package proxy

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"orch/engine/api"
)

// anything draws a random configuration.
func anything(t *rapid.T, name string) *api.Published {
	p := &api.Published{Nodes: []*api.RelayNode{{Id: "self"}}}
	for port := range uint32(4) {
		for _, protocol := range []string{"tcp", "udp"} {
			if n := rapid.IntRange(0, 3).Draw(t, fmt.Sprint(name, port, protocol)); n > 0 {
				r := &api.Route{Port: port, Protocol: protocol}
				for i := range n - 1 {
					r.Targets = append(r.Targets, &api.Target{TaskId: fmt.Sprint(i)})
				}
				p.Routes = append(p.Routes, r)
			}
		}
	}
	for _, service := range []string{"api", "web"} { // both may have the same rule, as in stopped stacks
		if rapid.Bool().Draw(t, name+" "+service) {
			p.Routes = append(p.Routes, &api.Route{Port: 80, Service: service, Rule: &api.Rule{Host: "shop.test"}})
		}
	}
	for i := range rapid.IntRange(0, 2).Draw(t, name+" nodes") {
		p.Nodes = append(p.Nodes, &api.RelayNode{Id: fmt.Sprint(i)})
	}
	for i := range rapid.IntRange(0, 2).Draw(t, name+" keys") {
		p.TicketKeys = append(p.TicketKeys, []byte{byte(i)})
	}
	for i := range rapid.IntRange(0, 2).Draw(t, name+" tasks") {
		p.Reachable = append(p.Reachable, &api.RelayTask{TaskId: fmt.Sprint(i)})
	}
	return p
}

// Applying the changes gives the whole configuration.
func TestChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var sent, received *api.Published
		for i := range rapid.IntRange(1, 5).Draw(t, "steps") {
			next := anything(t, fmt.Sprint(i))
			q := changes(sent, next)
			if sent != nil && proto.Equal(sent, next) && proto.Size(q) > 0 {
				t.Fatalf("nothing changed, but %v", q)
			}
			sent, received = next, applyChanges(received, q)
			slices.SortStableFunc(received.Routes, func(a, b *api.Route) int {
				return slices.Index(keys(next), keyOf(a)) - slices.Index(keys(next), keyOf(b))
			})
			if !proto.Equal(received, next) {
				t.Fatalf("received %v, not %v", received, next)
			}
		}
	})
}

func keys(p *api.Published) (all []routeKey) {
	for _, r := range p.Routes {
		all = append(all, keyOf(r))
	}
	return all
}

// BenchmarkPublish10000Targets adds one task of 10,000, in 500 services, to the rotation.
func BenchmarkPublish10000Targets(b *testing.B) {
	a := begin(b, b.TempDir())
	state := func(spare int) *api.Published {
		p := &api.Published{Nodes: []*api.RelayNode{{Id: "n"}}}
		for s := range 500 {
			r := &api.Route{HostIp: "127.0.0.1", Port: uint32(10000 + s), Protocol: "tcp", Service: fmt.Sprint("s/", s)}
			for i := range 20 {
				if s*20+i != spare {
					r.Targets = append(r.Targets, &api.Target{
						TaskId: fmt.Sprintf("s/%d.%d#1", s, i), Address: "127.0.0.1:9", Version: "0123456789ab",
					})
				}
			}
			p.Routes = append(p.Routes, r)
		}
		return p
	}
	a.configure(b, state(-1).Routes...)
	n := 0
	for b.Loop() {
		n++
		if err := a.Publish(state(n % 10000)); err != nil {
			b.Fatal(err)
		}
	}
}
