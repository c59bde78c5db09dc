package simtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
)

func TestADrainDisplacesAnUnusedCopy(t *testing.T) {
	drain := func(r *surgeTrial, node string) error {
		r.check(r.NodeSet(node, &api.SetNode{Availability: api.NodeDrain}))
		return r.Move(simulate.Move{Volume: "app/up", From: node})
	}
	r := scaledDown(t, 2)
	require.ErrorContains(t, r.Move(simulate.Move{Volume: "app/up", From: "a"}), "orch volume rm", "without a drain")
	r.check(drain(r, "a"))
	r.expire()
	r.checkRunning()
	require.Contains(t, r.layout(), "app/web.1 has orch-1_app_up on c")
	require.Len(t, r.oracle.Named("c", "orch_app_up"), 1, "the displaced copy never expires")
	require.ErrorContains(t, drain(r, "b"), "has its own copy", "the other copy is in use")

	require.ErrorContains(t, drain(scaledDown(t, 1), "b"), "has its own copy", "both copies are unused")

	r = scaledDown(t, 2)
	r.check(r.NodeUp(&api.Node{Id: "d"}))
	r.check(drain(r, "a"))
	r.run(time.Hour, 0)
	require.Contains(t, r.layout(), "app/web.1 has orch-1_app_up on d", "a node without a copy comes first")
}
