package dispatch_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/spec"
)

// An agent that restarts while Docker is slow connects before it knows its runtimes.
func TestRestartedAgentKeepsItsRuntimes(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		node := func() *api.Node { return r.store.View().Node("n1") }
		r.greet(&api.Hello{NodeId: "n1", Name: "n1", Facts: &api.NodeFacts{
			Pid: 1, Restic: "0.14.0", Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}},
		}})

		restarted := r.greet(&api.Hello{NodeId: "n1", Name: "n1", Facts: &api.NodeFacts{Pid: 2}})
		require.EqualValues(t, 2, node().Facts.Pid)
		require.Len(t, node().Facts.Runtimes, 1)
		require.Equal(t, "0.14.0", node().Facts.Restic)

		report := func(f *api.NodeFacts) {
			restarted.send(&api.AgentMessage{Kind: &api.AgentMessage_Facts{Facts: f}})
			r.eventually("the facts are stored", func() bool { return node().Facts.Hostname == f.Hostname })
		}
		report(&api.NodeFacts{Hostname: "before-docker-answers", Restic: "0.18.0"})
		require.Len(t, node().Facts.Runtimes, 1)
		require.Equal(t, "0.18.0", node().Facts.Restic)

		hanging := &api.RuntimeFacts{Name: api.RuntimeDocker, Error: "hangs"}
		report(&api.NodeFacts{Hostname: "after", Runtimes: []*api.RuntimeFacts{hanging}})
		require.Equal(t, "hangs", spec.RuntimeError(node(), api.RuntimeDocker))
		require.Empty(t, node().Facts.Restic)

		r.greet(&api.Hello{NodeId: "n1", Name: "n1", Facts: &api.NodeFacts{Pid: 3}})
		require.Empty(t, node().Facts.Runtimes, "an error doesn't outlast a restart")
	})
}
