package endpoints

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"orch/engine/api"
)

// A resolver that hangs delays everything once and by little, and its earlier answers stay valid.
func TestHostsByName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := map[string]string{"a": "10.0.0.1", "b": "10.0.0.2"}
		var asked atomic.Int32
		h := &hosts{lookup: func(ctx context.Context, _, host string) ([]netip.Addr, error) {
			asked.Add(1)
			if answers[host] == "" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return []netip.Addr{netip.MustParseAddr("192.168.0.9"), netip.MustParseAddr(answers[host])}, nil
		}}
		resolve := func(want string, wantFailed ...string) {
			t.Helper()
			o := &api.Overlay{
				HostAddress: "a",
				Networks: []*api.OverlayNetwork{{Neighbours: []*api.Neighbour{
					{Host: "b"}, {Host: "10.0.0.7"}, {Host: "c"}, {Host: "c"},
				}}},
				Peers: []*api.MeshPeer{{Endpoint: "b:4749"}, {Endpoint: "c:4749"}, {}},
			}
			started := time.Now()
			failed := h.resolve(t.Context(), o)
			got := o.HostAddress
			for _, n := range o.Networks[0].Neighbours {
				got += " " + n.Host
			}
			for _, p := range o.Peers {
				got += fmt.Sprintf(" %q", p.Endpoint)
			}
			if got != want || !slices.Equal(failed, wantFailed) || time.Since(started) > resolveTimeout {
				t.Errorf("after %s: %s, without %v", time.Since(started), got, failed)
			}
		}
		some := `10.0.0.1 10.0.0.2 10.0.0.7 "10.0.0.2:4749" "" ""`
		resolve(some, "c")
		if resolve(some, "c"); asked.Load() != 3 {
			t.Errorf("asked %d times for three names", asked.Load())
		}
		<-time.After(failedFor)
		answers["c"] = "10.0.0.3"
		all := `10.0.0.1 10.0.0.2 10.0.0.7 10.0.0.3 10.0.0.3 "10.0.0.2:4749" "10.0.0.3:4749" ""`
		resolve(all)
		if resolve(all); asked.Load() != 4 {
			t.Errorf("asked %d times, and one again", asked.Load())
		}
		<-time.After(resolvedFor)
		clear(answers)
		resolve(all, "a", "b", "c")
	})
}
