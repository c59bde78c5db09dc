package clusterapi_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/scale/scaleloop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// sleeper gives a service autoscale with 0 to 5 tasks.
func sleeper(s *api.ServiceSpec) *api.ServiceSpec {
	s.Autoscale = &api.AutoscaleSpec{Max: 5, Policy: "p.star:p"}
	return s
}

// newScaleDesk runs s/web and s/api, which have autoscale, and s/db, which doesn't.
func newScaleDesk(t *testing.T) *desk {
	d := newDesk(t)
	loop := new(scaleloop.Loop)
	d.Scaling, d.NoteTunnel = loop.Describe, loop.NoteTunnel
	d.must(stackOf("s", sleeper(container("web")), sleeper(container("api")), container("db")))
	require.NoError(t, d.world.Advance(time.Hour))
	return d
}

func (d *desk) scale(ctx context.Context, r *api.ScaleServiceRequest) (*api.ApplyResponse, error) {
	out, err := d.ScaleService(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, err
	}
	return out.Msg, nil
}

func TestPinsAreNoReleases(t *testing.T) {
	d := newScaleDesk(t)
	ctx := d.caller("ann", api.RoleDeploy, "s")
	scales := func(r *api.ScaleServiceRequest, release int, want ...string) {
		t.Helper()
		out, err := d.scale(ctx, r)
		require.NoError(t, err)
		var got []string
		for _, c := range out.Changes {
			for _, f := range c.Fields {
				got = append(got, fmt.Sprintf("%s %s %s -> %s", c.Name, f.Path, f.Old, f.New))
			}
		}
		require.Equal(t, want, got)
		require.Equal(t, len(want) > 0, out.Changed)
		require.EqualValues(t, release, out.Release)
		require.EqualValues(t, release, d.View().Stack("s").Release)
	}
	scales(&api.ScaleServiceRequest{Service: "s/web", Replicas: 4}, 1,
		"web replicas 1 -> 4", "web pinned false -> true")
	require.Equal(t, 4, d.world.Serving("s/web"))
	scales(&api.ScaleServiceRequest{Service: "s/web", Replicas: 4}, 1)
	scales(&api.ScaleServiceRequest{Service: "s/web", Also: map[string]int32{"s/db": 2, "s/api": 1}}, 2,
		"db replicas 1 -> 2", "api pinned false -> true", "web replicas 4 -> 0")
	scales(&api.ScaleServiceRequest{Service: "s/web", Also: map[string]int32{"s/api": 0}, Auto: true}, 2,
		"api pinned true -> false", "web replicas 0 -> 1", "web pinned true -> false")
	scales(&api.ScaleServiceRequest{Service: "s/web", Auto: true}, 2)

	r, err := d.GetScaling(ctx, connect.NewRequest(&api.GetScalingRequest{Service: "s/web"}))
	require.NoError(t, err)
	var changes []string
	for _, c := range phrase.Worded(r.Msg).Scale.Changes {
		changes = append(changes, fmt.Sprintf("%s %d %s", c.Kind, c.To, c.Reason))
	}
	require.Equal(t, []string{"pin 4 by ann", "pin 0 by ann", "auto 1 by ann"}, changes)
}

func TestAnInvalidPartOfScalingChangesNothing(t *testing.T) {
	d := newScaleDesk(t)
	d.must(stackOf("other", sleeper(container("web"))))
	_, err := d.scale(t.Context(), &api.ScaleServiceRequest{Service: "s/web", Replicas: 2})
	require.NoError(t, err)
	stranger := d.caller("bob", api.RoleDeploy, "other")
	before := d.View().Index()
	for want, r := range map[string]*api.ScaleServiceRequest{
		"to 6 replicas: its autoscale allows 0 to 5": {Also: map[string]int32{"s/db": 2, "s/api": 6}},
		"to -1 replicas: its autoscale allows":       {Also: map[string]int32{"s/api": -1}},
		"the count must be 0 or more":                {Also: map[string]int32{"s/db": -1}},
		`there is no service "s/wub"`:                {Also: map[string]int32{"s/wub": 1}},
		"scale it separately":                        {Also: map[string]int32{"other/web": 1}},
		`service "s/db" has no autoscale`:            {Also: map[string]int32{"s/db": 0}, Auto: true},
	} {
		r.Service, r.Replicas = "s/web", 3
		require.ErrorContains(t, errorOf(d.scale(t.Context(), r)), want)
	}
	wantDenied(t, errorOf(d.scale(stranger, &api.ScaleServiceRequest{Service: "s/web", Replicas: 3})))
	wantDenied(t, errorOf(d.scale(stranger, &api.ScaleServiceRequest{Service: "s/web", Auto: true})))
	require.Equal(t, before, d.View().Index())

	for id, want := range map[string]string{"s/db": "has no autoscale", "s/wub": `did you mean "s/web"`} {
		_, err := d.GetScaling(t.Context(), connect.NewRequest(&api.GetScalingRequest{Service: id}))
		require.ErrorContains(t, err, want)
	}
}

func TestAPinNeedsTheGrantsOfItsStack(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{})
	d.must(stackOf("s", sleeper(privilegedService("agent"))))
	pin := &api.ScaleServiceRequest{Service: "s/agent", Replicas: 2}
	require.ErrorContains(t, errorOf(d.scale(d.ci, pin)), "`orch operator allow ci privileged`")
	d.allow(&api.Allowance{Grants: []string{"privileged"}})
	require.NoError(t, errorOf(d.scale(d.ci, pin)))
}

func TestErrorsSayThatAServiceIsAsleep(t *testing.T) {
	d := newScaleDesk(t)
	_, err := d.Propose(t.Context(), &api.Command{Kind: &api.Command_SetScale{SetScale: &api.SetScale{
		ServiceId: "s/web", Change: &api.ScaleChange{Kind: api.ScaleSleep, From: 1},
	}}})
	require.NoError(t, err)
	require.NoError(t, d.world.Advance(time.Hour))
	require.True(t, state.IsAsleep(d.View().Service("s/web")))
	const want = "service s/web is asleep: " +
		"`orch service scale s/web=1` wakes it until `orch service scale s/web --auto`"
	enter := func(target string) error {
		return errorOf(d.OpenTunnel(t.Context(), connect.NewRequest(&api.OpenTunnelRequest{Target: target})))
	}
	for _, target := range []string{"s/web.2", "s/web.1#1"} { // waking wouldn't start these
		require.ErrorContains(t, enter(target), want)
	}
	for _, r := range []*api.LogsRequest{
		{Stack: "s", Service: "web"}, {Stack: "s", Service: "web.1"}, {Task: "s/web.1#1"},
	} {
		require.ErrorContains(t, d.Logs(t.Context(), connect.NewRequest(r), nil), want, "%v", r)
	}
	require.NoError(t, d.world.SetStack("s", api.StackStop))
	require.ErrorContains(t, enter("s/web"), "`orch stack start s`")
}

func TestOnlyThoseWhoMayEnterWakeAService(t *testing.T) {
	d := newScaleDesk(t)
	ann, bob := d.caller("ann", api.RoleDeploy, "s"), d.caller("bob", api.RoleDeploy, "other")
	for _, target := range []string{"s/web", "s/web.1"} {
		_, err := d.Propose(t.Context(), &api.Command{Kind: &api.Command_SetScale{SetScale: &api.SetScale{
			ServiceId: "s/web", Change: &api.ScaleChange{Kind: api.ScaleSleep, From: 1},
		}}})
		require.NoError(t, err)
		require.NoError(t, d.world.Advance(time.Hour))
		request := connect.NewRequest(&api.OpenTunnelRequest{Target: target})
		err = errorOf(d.OpenTunnel(bob, request))
		require.Equal(t, connect.CodePermissionDenied, connect.CodeOf(err))
		require.True(t, state.IsAsleep(d.View().Service("s/web")))

		require.ErrorContains(t, errorOf(d.OpenTunnel(ann, request)), "still waking")
		woken := state.LastScaleChange(d.View().Service("s/web"))
		require.Equal(t, "operator ann is connecting to it", phrase.Reason(woken))
	}
}
