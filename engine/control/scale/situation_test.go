package scale_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/scale"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// shop has one node, on which s/web gets requests and depends on s/db.
type shop struct {
	*testing.T
	*simulate.World
}

func shopSpec(image string) *api.StackSpec {
	service := func(name string, most int32) *api.ServiceSpec {
		return &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: 1, Autoscale: &api.AutoscaleSpec{Max: most},
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: name},
		}
	}
	web := service("web", 10)
	web.Task.Image, web.Placement = image, &api.Placement{MaxPerNode: 3}
	web.Autoscale.Policy = "p.star:p"
	web.DependsOn = []*api.Dependency{{Service: "db", Condition: "ready"}}
	web.Ports = []*api.PortSpec{{Target: 80, Publish: 80, Protocol: api.ProtocolHTTP, Mode: api.PortIngress}}
	return &api.StackSpec{Name: "s", Services: []*api.ServiceSpec{service("db", 1), web}}
}

func newShop(t *testing.T) shop {
	s := shop{t, simtest.New()}
	require.NoError(t, s.NodeUp(&api.Node{Id: "a"}))
	_, err := s.Apply(shopSpec("web:1"), "run")
	require.NoError(t, err)
	require.NoError(t, s.Advance(time.Minute))
	return s
}

func (s shop) situate(id string) scale.Situation {
	v := s.State.View()
	return scale.SituationOf(v, v.Service(id), s.Now)
}

// set commits a change, and lets nothing follow from it yet.
func (s shop) set(id, kind string, to int32) {
	_, err := s.Propose(&api.Command{Kind: &api.Command_SetScale{SetScale: &api.SetScale{
		ServiceId: id, Change: &api.ScaleChange{Kind: kind, From: s.situate(id).Count, To: to},
	}}})
	require.NoError(s, err)
	require.Equal(s, to, s.situate(id).Count)
}

func (s shop) wakes() (all []string) {
	due, _ := scale.Wakes(s.State.View(), s.Now)
	for _, c := range due {
		all = append(all, c.GetSetScale().ServiceId+": "+phrase.Reason(c.GetSetScale().Change))
	}
	return all
}

func (s shop) addOldNode() {
	facts := &api.NodeFacts{Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}}}
	require.NoError(s, s.NodeUp(&api.Node{Id: "old", Facts: facts}))
}

func TestWhatHoldsACount(t *testing.T) {
	s := newShop(t)
	require.Empty(t, s.situate("s/web").WhyNotDown+s.situate("s/web").WhyNotUp)

	s.set("s/web", api.ScalePolicy, 4)
	require.NoError(t, s.Settle())
	require.EqualValues(t, 3, s.situate("s/web").Ready)
	require.Equal(t, "tasks are waiting for a node with room", s.situate("s/web").WhyNotUp)
	require.NoError(t, s.NodeUp(&api.Node{Id: "b"}))
	require.NoError(t, s.Settle())
	require.Empty(t, s.situate("s/web").WhyNotUp)

	_, err := s.Apply(shopSpec("web:2"), "run")
	require.NoError(t, err)
	require.Equal(t, "a release or a rollout hasn't finished", s.situate("s/web").WhyNotDown)
	require.NoError(t, s.Advance(time.Hour))
	require.Empty(t, s.situate("s/web").WhyNotDown)

	require.NoError(t, s.NodeDown("b"))
	require.Equal(t, "node b is down, and may still get requests", s.situate("s/web").WhyNotDown)
	require.NoError(t, s.Advance(10*time.Minute))
	require.Empty(t, s.situate("s/web").WhyNotDown)

	s.addOldNode()
	require.Equal(t, "node old runs a version of orch that doesn't report load", s.situate("s/web").WhyNotDown)
	require.Equal(t, []*api.Node{s.State.View().Node("a")}, scale.ReportingNodes(s.State.View()))
}

func TestAChangedFileHoldsACount(t *testing.T) {
	s := newShop(t)
	stack := shopSpec("web:2")
	stack.Configs = []*api.ConfigSpec{{Name: "c", Digest: "1"}}
	stack.Services[1].Task.Configs = []*api.FileRef{{Name: "c", Path: "/c", Digest: "1", Writable: true}}
	_, err := s.Apply(stack, "run")
	require.NoError(t, err)
	require.NoError(t, s.Advance(time.Hour))
	require.Empty(t, s.situate("s/web").WhyNotDown)

	task := state.Latest(s.State.View().TasksIn("s/web.1"))
	require.NoError(t, s.Report(task.Id, func(status *api.TaskStatus) { status.WrittenFiles = []string{"/c"} }))
	require.Equal(t, "s/web.1 has changed /c, which would be lost with it", s.situate("s/web").WhyNotDown)
}

func TestADependencySleepsLastAndWakesWithItsDependent(t *testing.T) {
	s := newShop(t)
	require.True(t, s.situate("s/db").CanSleep())
	s.set("s/web", api.ScaleSleep, 0)
	require.True(t, s.situate("s/db").IsNeeded, "the task of web still runs")
	require.NoError(t, s.Advance(time.Minute))
	require.False(t, s.situate("s/db").IsNeeded)
	s.set("s/db", api.ScaleSleep, 0)
	require.Empty(t, s.wakes())

	s.set("s/web", api.ScaleWake, 1)
	require.Equal(t, []string{"s/db: s/web needs it"}, s.wakes())
	require.NoError(t, s.Settle())
	require.Empty(t, s.wakes())
}

func TestADependencyBehindAJobWaitsForTheDrain(t *testing.T) {
	s, next := newShop(t), shopSpec("web:1")
	web := next.Services[1]
	next.Services = append(next.Services, &api.ServiceSpec{
		Name: "migrate", Mode: api.ModeJob, Job: &api.JobPolicy{Completions: 1, Parallelism: 1},
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "migrate"}, DependsOn: web.DependsOn,
	})
	web.DependsOn, s.JobsEnd = []*api.Dependency{{Service: "migrate", Condition: "done"}}, true
	_, err := s.Apply(next, "run")
	require.NoError(t, err)
	require.NoError(t, s.Advance(time.Hour))
	s.set("s/web", api.ScaleSleep, 0)
	require.True(t, s.situate("s/db").IsNeeded)
	require.NoError(t, s.Advance(time.Minute))
	require.False(t, s.situate("s/db").IsNeeded)
}

func TestAnOldAgentWakesWhatItCouldGetRequestsFor(t *testing.T) {
	s := newShop(t)
	s.set("s/web", api.ScaleSleep, 0)
	s.set("s/db", api.ScaleSleep, 0)
	s.addOldNode()
	require.True(t, state.IsAsleep(s.State.View().Service("s/web")))
	require.Equal(t, []string{"s/web: node old runs a version of orch that can't wake it"}, s.wakes())
	require.NoError(t, s.SetStack("s", api.StackStop))
	require.Empty(t, s.wakes())
}
