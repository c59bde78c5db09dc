package status_test

import (
	"testing"
	"time"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
)

func agentOfSet(set uint32) *api.NodeFacts {
	return &api.NodeFacts{
		CpusMilli: 8000, Memory: 16 << 30, CommandSet: set, Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}},
	}
}

// mixedCluster has the nodes a and b, with agents of command set 3.
type mixedCluster struct {
	*simulate.World
	t *testing.T
}

func newMixedCluster(t *testing.T, stack *api.StackSpec) mixedCluster {
	c := mixedCluster{simtest.New(), t}
	for _, id := range []string{"a", "b"} {
		c.must(c.NodeUp(&api.Node{Id: id, Name: id, Facts: agentOfSet(0)}))
	}
	_, err := c.Apply(stack, "run")
	c.must(err)
	return c
}

func (c mixedCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c mixedCluster) runs(node string, set uint32) {
	facts := &api.SetNode{Id: node, Facts: agentOfSet(set)}
	_, err := c.Propose(&api.Command{Kind: &api.Command_SetNode{SetNode: facts}})
	c.must(err)
}

// expect checks the service and its release after a minute.
func (c mixedCluster) expect(outcome, reason, warning string) {
	c.t.Helper()
	c.must(c.Advance(time.Minute))
	v := c.State.View()
	s, got := status.Stack(v, "app", c.Now).Services[0], v.Release("app", 1).Outcome
	if got != outcome || s.Reason != reason || s.Warning != warning || s.Converged != (reason == "") {
		c.t.Errorf("release %q, converged %t, reason %q, warning %q; want %q, %q, %q",
			got, s.Converged, s.Reason, s.Warning, outcome, reason, warning)
	}
}

func TestRoutesWaitForAgents(t *testing.T) {
	svc := web(1)
	svc.Ports = []*api.PortSpec{{Target: 80, Protocol: api.ProtocolHTTP}}
	svc.Routes = []*api.RouteSpec{{Host: "shop.test", Path: "/", Port: 80, Tls: api.TLSOff}}
	svc.Aliases = []string{"shop"}
	c := newMixedCluster(t, &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}})
	c.expect("", "its routes wait on a, b, where orch is too old for routes: run `orch upgrade`", "")
	c.runs("a", api.CommandSet)
	c.expect(api.OutcomeSucceeded, "", "its routes wait on b, where orch is too old for routes: run `orch upgrade`")
	c.runs("b", 5)
	c.expect(api.OutcomeSucceeded, "", "its aliases wait on b, where orch is too old for aliases: run `orch upgrade`")
	c.runs("b", 10)
	c.expect(api.OutcomeSucceeded, "", "")
}

func TestTasksWaitForAgents(t *testing.T) {
	svc := web(1)
	svc.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}}
	c := newMixedCluster(t, &api.StackSpec{
		Name: "app", Services: []*api.ServiceSpec{svc}, Volumes: []*api.VolumeSpec{{Name: "data", Owner: "999"}},
	})
	c.expect("", "no node fits: 2 nodes have an older orch, without volumes.owner (run `orch upgrade`)", "")
	c.runs("b", api.CommandSet)
	c.expect(api.OutcomeSucceeded, "", "")

	c.runs("b", 0) // as if an engine that didn't know better had placed the task
	c.runs("a", api.CommandSet)
	c.expect(api.OutcomeSucceeded, "", "")
	if all := c.State.View().Tasks(); len(all) != 1 || all[0].Desired != api.TaskDesired_TASK_DESIRED_RUN {
		t.Errorf("the running task was replaced: %v", all)
	}
}

func TestOldAgentsHideClients(t *testing.T) {
	web := &api.ServiceSpec{
		Name: "web", Mode: api.ModeGlobal, Task: &api.TaskSpec{Image: "web:1", Runtime: api.RuntimeDocker},
		Ports: []*api.PortSpec{{Target: 25, Publish: 25, Protocol: api.ProtocolTCP, KeepClientAddress: true}},
	}
	c := newMixedCluster(t, &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web}})
	c.runs("a", api.CommandSet)
	c.expect(api.OutcomeSucceeded, "", "on b, all clients of its published ports appear to come from the gateway of "+
		"its own subnet, because orch is too old there: run `orch upgrade`")
	c.runs("b", api.CommandSet)
	c.expect(api.OutcomeSucceeded, "", "")
}
