package web

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/web/chart"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// scalingCluster is a cluster whose service shop/web has autoscale.
type scalingCluster struct {
	*stackCluster
	status    *api.ServiceStatus
	scaling   *api.GetScalingResponse // nil: the call fails
	histories int
	scaled    []*api.ScaleServiceRequest
}

func newScalingCluster() *scalingCluster {
	a := &api.AutoscaleSpec{Max: 20, Policy: spec.ByRequests, ParamsJson: `{"target":70}`}
	now := timestamppb.Now()
	return &scalingCluster{
		stackCluster: &stackCluster{cluster: newFake(3), routes: []*api.RouteStatus{
			{Host: "shop.test", Service: "shop/web"},
		}},
		status: &api.ServiceStatus{
			Name: "web", Mode: api.ModeReplicated, State: api.ServiceRunning, Converged: true, Want: 3, Ready: 3,
			Autoscale: a, Urls: []string{"https://shop.test"},
		},
		scaling: &api.GetScalingResponse{
			Spec: a, Wish: proto.Int32(2), Reason: "why " + evil, Held: "a release hasn't finished", SleepsAt: now,
			Now: &api.Load{Requests: 120, Ready: 3, Values: map[string]float64{evil: 7}},
			Scale: &api.Scale{Count: 3, Changes: []*api.ScaleChange{
				{Kind: api.ScaleWake, To: 1, At: now, ReasonPhrase: phrase.ScaleRequest("a")},
				{
					Kind: api.ScalePolicy, From: 1, To: 3, Wish: 3, At: now, ReasonPhrase: phrase.Quote(evil),
					Load: &api.Load{Requests: 200, InFlight: 9, Queue: 4, Cpus: 0.5, Ready: 1},
				},
			}},
			Load: &api.LoadHistory{
				Until: now, Interval: durationpb.New(api.LoadInterval), Requests: []float32{120, 120},
				Cpus: []float32{1, 1}, Count: []int32{1, 3},
			},
		},
	}
}

func (c *scalingCluster) ListServices(
	context.Context, *connect.Request[api.ListServicesRequest],
) (*connect.Response[api.ListServicesResponse], error) {
	return respond(c.cluster, &api.ListServicesResponse{Stacks: []*api.StackStatus{{
		Stack: "shop", Release: 1, Converged: c.status.Converged, Services: []*api.ServiceStatus{c.status},
	}}})
}

func (c *scalingCluster) GetUsage(
	context.Context, *connect.Request[api.GetUsageRequest],
) (*connect.Response[api.GetUsageResponse], error) {
	return respond(c.cluster, &api.GetUsageResponse{})
}

func (c *scalingCluster) GetScaling(
	_ context.Context, r *connect.Request[api.GetScalingRequest],
) (*connect.Response[api.GetScalingResponse], error) {
	if c.scaling == nil {
		return nil, errors.New("no leader")
	}
	out := proto.CloneOf(c.scaling)
	if r.Msg.History {
		c.histories++
	} else {
		out.Load, out.Values = nil, nil
	}
	return respond(c.cluster, out)
}

func (c *scalingCluster) ScaleService(
	_ context.Context, r *connect.Request[api.ScaleServiceRequest],
) (*connect.Response[api.ApplyResponse], error) {
	c.scaled = append(c.scaled, r.Msg)
	return respond(c.cluster, &api.ApplyResponse{Changed: true})
}

func (c *scalingCluster) sleep() {
	c.tasks, c.status.State, c.status.Want, c.status.Ready = nil, api.ServiceAsleep, 0, 0
	r := c.scaling
	r.Wish, r.Reason, r.Held, r.SleepsAt, r.Scale.Count = nil, "", "", nil, 0
	r.Scale.Changes = append(r.Scale.Changes, &api.ScaleChange{
		Kind: api.ScaleSleep, From: 3, At: timestamppb.Now(), ReasonPhrase: phrase.ScaleNoRequests("15m"),
	})
}

// has checks the page at an address as stackPage does.
func (c *scalingCluster) has(t *testing.T, address string, texts ...string) {
	t.Helper()
	_, cs := overviewState(t, c)
	p := stackPage{t, c.stackCluster, cs}
	p.has(p.openWith(c, address)(), texts...)
}

func TestServiceWithAutoscale(t *testing.T) {
	c := newScalingCluster()
	c.has(t, "/service/shop/web", "120 requests/s over 6", "!<b>120", "(right axis)", "0 to 20 tasks", "target = 70",
		"2 tasks</span><small>why <script>", "a release hasn't finished", "if it stays unused", "gnp = 7",
		"1 → 3", "Policy wanted 3 tasks",
		"200 requests/s over 6 seconds, 9 in flight, 4 queued, 50% total CPU over a minute, 1 task ready",
		"a request arrived at node a", "This pins", "!creates a new release", "!Resume autoscaling")
	c.has(t, "/stack/shop", "autoscales: 0 to 20")

	c.scaling.Wish = nil
	c.has(t, "/service/shop/web", `warn">policy failed`)
	c.status.Pinned, c.scaling.Scale.Pinned = true, true
	c.has(t, "/service/shop/web", "Pinned at 3 tasks", "Resume autoscaling")
	c.has(t, "/stack/shop", "pinned")
	c.role = api.RoleView
	c.has(t, "/service/shop/web", "Pinned at 3 tasks", `!action="/do"`)

	c.scaling = &api.GetScalingResponse{Spec: c.status.Autoscale} // a new leader
	c.has(t, "/service/shop/web", "No data yet", "Not measured yet", "!Scaling decisions")
	c.scaling = nil
	c.has(t, "/service/shop/web", "The autoscaling can't be shown", "no leader", "web.1")
	c.status.Autoscale = nil
	c.has(t, "/service/shop/web", "!utoscaling")
}

func TestScalingHistoryIsCached(t *testing.T) {
	c := newScalingCluster()
	var s serviceScaling
	s.elements(t.Context(), c, "shop/web", c.status)
	s.history.at = s.history.at.Add(-api.LoadInterval)
	s.elements(t.Context(), c, "shop/web", c.status)
	require.Equal(t, 1, c.histories)
	c.status.Want++
	s.elements(t.Context(), c, "shop/web", c.status)
	require.Equal(t, 2, c.histories, "it lacks the new count")
}

func TestScalingChartShowsTheLoadThatThereIs(t *testing.T) {
	r := newScalingCluster().scaling
	r.Values = []*api.ValueHistory{{
		Key: "backlog", Values: []float64{900},
		Times: []*timestamppb.Timestamp{timestamppb.New(r.Load.Until.AsTime().Add(-2 * time.Hour))},
	}}
	shown := func() string {
		line := chart.Draw(scalingChart(r)).Lines[0]
		return line.Name + " " + line.Peak
	}
	require.Equal(t, "requests 120/s", shown())
	clear(r.Load.Requests)
	require.Equal(t, "backlog 900", shown())
	r.Values = nil
	require.Equal(t, "CPU of all tasks 100%", shown())
	clear(r.Load.Cpus)
	require.Equal(t, "requests 0/s", shown())
}

func TestSleepIsCalm(t *testing.T) {
	c := newScalingCluster()
	c.sleep()
	calm := []string{"!badge bad", "!badge warn", "!notice bad", "!notice warn", "!is down", "!0 of 0", "!0/0"}
	for _, address := range []string{"/", "/stack/shop", "/service/shop/web", "/routes", "/search?q=we"} {
		c.has(t, address, append(slices.Clone(calm), `idle">asleep`)...)
	}
	c.has(t, "/service/shop/web", "Asleep since", "no requests for 15m", `type="number" value="1"`)
	require.Empty(t, c.scaled, "looking wakes nothing")
	require.Empty(t, c.did)

	c.status.State, c.status.Converged, c.status.Want = api.ServiceScaling, false, 1
	c.has(t, "/routes", append(calm, `busy">waking`)...)
	c.status.State = api.ServiceFailing
	c.has(t, "/routes", `bad">down`)
}

func TestPinAndResume(t *testing.T) {
	c := newScalingCluster()
	form := url.Values{"service": {"shop/web"}, "replicas": {"5"}}
	text, err := actionNamed("pin")(t.Context(), c, form)
	require.NoError(t, err)
	require.Equal(t, "Pinned shop/web at 5 replicas until you resume autoscaling.", text)
	text, err = actionNamed("unpin")(t.Context(), c, form)
	require.NoError(t, err)
	require.Equal(t, "Resumed autoscaling for shop/web.", text)
	require.True(t, proto.Equal(&api.ScaleServiceRequest{Service: "shop/web", Replicas: 5}, c.scaled[0]))
	require.True(t, proto.Equal(&api.ScaleServiceRequest{Service: "shop/web", Auto: true}, c.scaled[1]))
}
