package ingress

import (
	"context"
	"net"
	"testing"

	"orch/engine/api"
)

// A node that doesn't answer only delays the datagrams for its own tasks, and gets those once it answers.
func TestDatagramsForASlowNode(t *testing.T) {
	near, far := namesEach(t, "near"), namesEach(t, "far")
	far.Node = "slow"
	fast := make(chan struct{})
	p, at := start(t), free(t)
	p.Dial = func(ctx context.Context, t *api.Target) (net.Conn, error) {
		select {
		case <-fast:
			return (&net.Dialer{}).DialContext(ctx, "udp", t.Address)
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	client := func() net.Conn {
		c, err := net.Dial("udp", at)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	p.Publish([]*api.Route{onUDP(at, near)})
	served := client()
	question(t, served, "x")
	p.Publish([]*api.Route{onUDP(at, near, far)})
	var others []net.Conn
	for range 4 { // every other one is assigned to the slow node's task
		c := client()
		if _, err := c.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		others = append(others, c)
	}
	for range 3 {
		if got := question(t, served, "y"); got != "near:y" {
			t.Errorf("got %q", got)
		}
	}
	close(fast)
	seen := map[string]bool{}
	for _, c := range others {
		seen[question(t, c, "z")[:3]] = true
	}
	if !seen["nea"] || !seen["far"] {
		t.Errorf("only %v answered", seen)
	}
}
