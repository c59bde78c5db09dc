package dispatch

import (
	"fmt"
	"testing"

	"orch/engine/state"
)

// BenchmarkEndpoints makes the messages with the change of one task for the sessions of n nodes.
func BenchmarkEndpoints(b *testing.B) {
	for _, n := range []int{10, 1000} {
		b.Run(fmt.Sprint("nodes=", n), func(b *testing.B) {
			w := newFed(b, "a")
			svc := service("web", "x", "")
			svc.Replicas, svc.Ports[0].Publish = 1000, 8080
			w.deploy("s", svc)
			w.settle()
			for i := range n - 1 {
				w.subscribe(&subscriber{node: fmt.Sprint(i), readsPacked: true})
			}
			w.takeUpdates()
			v := w.State.View()
			changes := []state.Change{{Deltas: []state.Delta{{After: v.Tasks()[0]}}}}
			for b.Loop() {
				if w.advance(v, changes); len(w.takeUpdates()) != n {
					b.Fatal("not all nodes get the change")
				}
			}
		})
	}
}
