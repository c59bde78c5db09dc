package bootstrap

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/internal/sshexec"
	"orch/engine/api"
)

// withEngines is a cluster that only has Info and Nodes.
type withEngines struct {
	Cluster
	engines []*api.EngineStatus
	nodes   []*api.Node
}

func (c withEngines) Nodes(context.Context) ([]*api.Node, error) { return c.nodes, nil }

func (c withEngines) Info(context.Context) (*api.InfoResponse, error) {
	return &api.InfoResponse{Leader: "n1", Engines: c.engines}, nil
}

// threeEngines returns a run on hosts where orch doesn't come back after a restart, and the events that it reports.
func threeEngines(t *testing.T) (*run, *[]Event) {
	o, _ := world(t, "x=1", "x=1", "x=1")
	var events []Event
	o.Report = func(e Event) { events = append(events, e) }
	o.Patience = time.Millisecond
	r, err := newRun(o)
	require.NoError(t, err)
	r.id = "c"
	var engines []*api.EngineStatus
	for _, s := range r.all {
		host, _, err := o.Dial(t.Context(), s.Destination)
		require.NoError(t, err)
		s.Role = api.RoleEngine
		s.Facts = &Facts{Status: &api.HostStatus{ClusterId: "c", NodeId: s.Name, Role: api.RoleEngine}}
		s.shell = &sshexec.Shell{Transport: restarting{host.(canned)}}
		engines = append(engines, &api.EngineStatus{NodeId: s.Name, Name: s.Name, State: api.EngineVoter})
	}
	r.client = withEngines{engines: engines}
	return r, &events
}

// Its role only changes after the restart, so the quorum still depends on it.
func TestAnEngineThatIsDemotedRestartsAlone(t *testing.T) {
	r, _ := threeEngines(t)
	r.all[0].Role = api.RoleAgent
	require.NoError(t, (&hostRun{run: r, HostState: r.all[0]}).awaitTurn(t.Context()))
	require.False(t, r.rolling.TryLock(), "another engine may restart before this one is back")
}

func TestNoEngineRestartsAfterOneThatIsNotBack(t *testing.T) {
	r, events := threeEngines(t)
	for _, s := range r.all {
		r.executeOn(t.Context(), s, []Op{{Kind: OpRestart}, {Kind: OpVerify}})
	}
	var restarted []string
	for _, e := range *events {
		if e.Op == OpRestart && e.State == EventStarted {
			restarted = append(restarted, e.Host)
		}
	}
	require.Equal(t, []string{"n1"}, restarted)
	require.ErrorContains(t, r.failed[r.Hosts[2]], "hasn't come back")
}

func TestARestartThatPausesTheClusterGetsAWarning(t *testing.T) {
	for host, wantsWarning := range map[int]bool{0: true, 2: false} {
		r, events := threeEngines(t)
		r.client.(withEngines).engines[2].CannotWrite = true
		require.NoError(t, (&hostRun{run: r, HostState: r.all[host]}).awaitTurn(t.Context()))
		if wantsWarning {
			require.Len(t, *events, 1)
			require.Contains(t, (*events)[0].Text, "accepts no changes until it is back, as n3 can't stand in for it")
		} else {
			require.Empty(t, *events)
		}
	}
}

func TestADeadEngineCountsAlthoughANewLeaderPresumesItUp(t *testing.T) {
	r, events := threeEngines(t)
	cluster := r.client.(withEngines)
	cluster.nodes = []*api.Node{{Id: "n3", Status: api.NodeDown}}
	r.client = cluster
	require.NoError(t, (&hostRun{run: r, HostState: r.all[0]}).awaitTurn(t.Context()))
	require.Len(t, *events, 1)
}

func TestAStoppedEngineHasToComeBackBeforeAnotherRestarts(t *testing.T) {
	r, events := threeEngines(t)
	stopped := r.all[2]
	stopped.Facts = &Facts{Identity: &identity{ClusterID: "c", NodeID: "n3", Role: api.RoleEngine}}
	restart := []Op{{Kind: OpRestart}, {Kind: OpVerify}}
	plans := map[*HostState][]Op{r.all[0]: restart, r.all[1]: restart, stopped: {{Kind: OpStart}, {Kind: OpVerify}}}
	r.executeInParallel(t.Context(), r.all, plans)
	for _, e := range *events {
		require.False(t, e.Host != "n3" && e.State == EventStarted, "%v", e)
	}
	require.ErrorContains(t, r.failed[r.Hosts[0]], "engine n3")
}
