package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/monitor/event"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// filling returns a service that needs all memory of node a.
func (d *desk) filling(name string) *api.ServiceSpec {
	s := container(name)
	s.Task.Resources = &api.Resources{Memory: d.View().Node("a").Facts.Memory}
	s.Placement = &api.Placement{Constraints: []string{"node.hostname == a"}}
	return s
}

// newSleepDesk has s/web asleep, which needs all memory of node a.
func newSleepDesk(t *testing.T) *desk {
	d := newDesk(t)
	d.must(stackOf("s", sleeper(d.filling("web"))))
	require.NoError(t, d.world.Advance(time.Hour))
	d.turn(api.ScaleSleep)
	return d
}

// turn puts s/web to sleep or wakes it.
func (d *desk) turn(kind string) {
	require.NoError(d, simtest.SetScale(d.world, "s/web", kind, 0))
	require.NoError(d, d.world.Advance(time.Second))
}

func TestGivingAwayTheMemoryOfASleeper(t *testing.T) {
	d := newSleepDesk(t)
	d.stack = stackOf("t", d.filling("hog"))
	plan, err := d.Plan(t.Context(), connect.NewRequest(&api.PlanRequest{Bundle: &api.Bundle{Hash: "b"}}))
	require.NoError(t, err)
	const warning = "service s/web is asleep, and after this release it can't wake: .* lacks memory"
	require.Regexp(t, warning, plan.Msg.Plan.Warnings)
	require.Regexp(t, warning, d.apply(&api.ApplyRequest{}).Warnings)
	require.NoError(t, d.world.Advance(time.Hour))

	r, err := d.ListServices(t.Context(), connect.NewRequest(&api.ListServicesRequest{Stack: "s"}))
	require.NoError(t, err)
	web := r.Msg.Stacks[0].Services[0]
	require.Contains(t, web.Warning, "it can't wake")
	require.Contains(t, web.NextStart.Advice, "`orch service scale t/hog=0`")

	var warnings event.Warnings
	events := func() []*api.Event { return warnings.Next(d.View(), d.world.Now) }
	require.Empty(t, events())
	d.turn(api.ScaleWake)
	require.Regexp(t, "service.wake_failed.*lacks memory", events())
	require.Empty(t, events(), "it is reported once")

	_, err = d.scale(t.Context(), &api.ScaleServiceRequest{Service: "t/hog"})
	require.NoError(t, err)
	require.NoError(t, d.world.Advance(time.Hour))
	require.Equal(t, 1, d.world.Serving("s/web"))
	d.turn(api.ScaleSleep)
	d.turn(api.ScaleWake)
	require.Empty(t, events())
}

func TestStartingAStackWarnsAboutTheMemoryOfASleeper(t *testing.T) {
	d := newSleepDesk(t)
	d.must(stackOf("t", d.filling("hog")))
	set := func(action string) []string {
		require.NoError(t, d.world.Advance(time.Hour))
		r, err := d.SetStack(t.Context(), connect.NewRequest(&api.SetStackRequest{Name: "t", Action: action}))
		require.NoError(t, err)
		return r.Msg.Warnings
	}
	require.Empty(t, set(api.StackStop))
	require.Regexp(t, "s/web is asleep, and after this start it can't wake: .* lacks memory", set(api.StackStart))
	require.Empty(t, set(api.StackStart))
}

func TestATunnelToAServicePinnedAtZeroAdvisesUnpinning(t *testing.T) {
	d := newSleepDesk(t)
	_, err := d.scale(t.Context(), &api.ScaleServiceRequest{Service: "s/web"})
	require.NoError(t, err)
	_, err = d.OpenTunnel(t.Context(), connect.NewRequest(&api.OpenTunnelRequest{Target: "s/web"}))
	require.ErrorContains(t, err, "`orch service scale s/web --auto`")
}

func TestASleeperNeedsItsNode(t *testing.T) {
	d := newSleepDesk(t)
	for node, want := range map[string]int{"a": 1, "b": 0} {
		lost, _, err := simulate.Loss(t.Context(), d.View(), node, nil, d.world.Now)
		require.NoError(t, err)
		require.Len(t, lost, want)
	}
	drain := &api.UpdateNodeRequest{Node: "a", Availability: api.NodeDrain}
	_, err := d.UpdateNode(t.Context(), connect.NewRequest(drain))
	require.NoError(t, err)
	_, err = d.DeleteNode(t.Context(), connect.NewRequest(&api.DeleteNodeRequest{Node: "a"}))
	require.ErrorContains(t, err, `service s/web is asleep, and can only wake on node "a"`)
}

func TestATunnelWaitsForRoomThatIsBeingFreed(t *testing.T) {
	d := newSleepDesk(t)
	d.NoteTunnel, d.world.Now = func(string) {}, time.Now()
	hog := d.filling("hog")
	hog.Ports, hog.Task.Drain = []*api.PortSpec{{Target: 80}}, durationpb.New(10*time.Second)
	d.must(stackOf("t", hog))
	require.NoError(t, d.world.Advance(time.Minute))
	d.turn(api.ScaleWake)
	request := connect.NewRequest(&api.OpenTunnelRequest{Target: "s/web"})
	require.ErrorContains(t, errorOf(d.OpenTunnel(t.Context(), request)), "lacks memory")

	stalled := state.NodeProgress{Applied: d.View().Index()}
	d.world.Followed = func() state.NodeProgress { return stalled }
	_, err := d.scale(t.Context(), &api.ScaleServiceRequest{Service: "t/hog"})
	require.NoError(t, err)
	require.NoError(t, d.world.Advance(time.Second))
	require.ErrorContains(t, errorOf(d.OpenTunnel(t.Context(), request)), "still waking")
	require.Empty(t, new(event.Warnings).Next(d.View(), d.world.Now))
}
