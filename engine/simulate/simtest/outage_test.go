package simtest_test

import (
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// outage runs "docker NODE stops|hangs|returns|unwritable", or "unreported NODE...", which names the nodes that have
// yet to report their tasks.
func (s *session) outage(command string, args []datadriven.CmdArg) error {
	if command == "unreported" {
		f := state.Everywhere
		f.Unreported = state.Unreported{}
		for _, a := range args {
			f.Unreported[a.Key] = nil
		}
		s.Followed = func() state.NodeProgress { return f }
		return nil
	}
	changes := map[string]func(string) error{"stops": s.DockerStops, "hangs": s.DockerHangs, "returns": s.DockerReturns}
	changes["unwritable"] = func(node string) error {
		facts := proto.CloneOf(s.State.View().NodeNamed(node).Facts)
		facts.Runtimes[0].Error, facts.Runtimes[0].Unwritable = "its disk takes no writes", true
		return s.NodeSet(node, &api.SetNode{Facts: facts})
	}
	if len(args) != 2 || changes[args[1].Key] == nil {
		return errors.New("docker wants a node and one of stops, hangs, returns and unwritable")
	}
	return changes[args[1].Key](args[0].Key)
}

// Outages of Docker keep the bounds of services and the doctor honest, and leave nothing behind.
func TestDockerOutagesAmongOtherFaults(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := simtest.New()
		w.Strategy, w.Committed = simtest.Rolling{}, Bounds
		faults := []func(string) error{w.DockerStops, w.DockerHangs, w.DockerReturns}
		for range rapid.IntRange(1, 15).Draw(t, "events") {
			require.NoError(t, simtest.RandomEvent(t, w))
			require.NoError(t, w.Settle())
			node := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "host")
			if known, down := w.NodeState(node); known && !down {
				require.NoError(t, faults[rapid.IntRange(0, 2).Draw(t, "docker")](node))
			}
			require.NoError(t, w.Advance(time.Duration(rapid.IntRange(0, 5).Draw(t, "seconds"))*time.Second))
			require.NoError(t, Honest(w))
		}
		for _, n := range w.State.View().Nodes() {
			require.NoError(t, errors.Join(w.NodeUp(&api.Node{Id: n.Name}), w.DockerReturns(n.Name)))
		}
		require.NoError(t, w.Advance(time.Minute))
		for _, task := range w.State.View().Tasks() {
			if state.Live(task) && (task.Unreachable || task.Status.UnobservedSince != nil) {
				t.Errorf("after the outages: %v", task)
			}
		}
	})
}
