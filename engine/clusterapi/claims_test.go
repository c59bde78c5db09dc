package clusterapi_test

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/status"
	"orch/engine/spec"
)

// claimDesk deploys stacks whose service web may have a port or a route that only one stack can have.
type claimDesk struct {
	*desk
	what  string
	claim func(*api.ServiceSpec)
}

func (d claimDesk) without(stack, image string) *api.StackSpec {
	web := container("web")
	web.Task.Image, web.Task.Pull = image, api.PullNever
	web.Update = &api.RolloutPolicy{Parallelism: "1", OnFailure: api.OnFailureRollback}
	return stackOf(stack, web)
}

func (d claimDesk) with(stack, image string) *api.StackSpec {
	s := d.without(stack, image)
	d.claim(s.Services[0])
	return s
}

func (d claimDesk) finish(s *api.StackSpec) {
	d.Helper()
	d.must(s)
	require.NoError(d, d.world.Advance(time.Hour))
}

func (d claimDesk) set(stack, action string) error {
	return errorOf(d.SetStack(d.Context(), connect.NewRequest(&api.SetStackRequest{Name: stack, Action: action})))
}

func (d claimDesk) signal(signal string) error {
	r := &api.SignalRolloutRequest{Service: "a/web", Signal: signal}
	return errorOf(d.SignalRollout(d.Context(), connect.NewRequest(r)))
}

func (d claimDesk) scale(id string) error {
	return errorOf(d.ScaleService(d.Context(), connect.NewRequest(&api.ScaleServiceRequest{Service: id, Replicas: 2})))
}

// giveAway stops stack a, and deploys stack b with its claim.
func (d claimDesk) giveAway() {
	d.finish(d.with("a", "web:1"))
	require.NoError(d, d.set("a", api.StackStop))
	d.finish(d.with("b", "web:1"))
}

func TestOnlyOneRunningStackHasAPortOrARoute(t *testing.T) {
	for name, play := range map[string]func(d claimDesk){
		"start": func(d claimDesk) {
			d.giveAway()
			require.ErrorContains(d, d.set("a", api.StackStart), d.what)
			require.ErrorContains(d, errorOf(d.run(d.with("a", "web:1"), false)), d.what)
			require.NoError(d, d.scale("a/web"), "it stays stopped")
			require.Empty(d, d.View().ServedRoutes(d.View().Service("a/web")), "nodes would respond with 503")
			listed, err := d.ListRoutes(d.Context(), connect.NewRequest(&api.ListRoutesRequest{}))
			require.NoError(d, err)
			for _, r := range listed.Msg.Routes {
				require.Equal(d, r.Service == "a/web", r.HandOver != "", r.Service)
			}
			require.NoError(d, d.set("b", api.StackStop))
			require.NoError(d, d.set("a", api.StackStart))
			d.finish(d.without("b", "web:1"))
			require.False(d, d.View().Stack("b").Stopped)
			back := connect.NewRequest(&api.RollbackStackRequest{Stack: "b", Release: 1})
			require.ErrorContains(d, errorOf(d.RollbackStack(d.Context(), back)), d.what)
		},
		"removal during an update of a stopped stack": func(d claimDesk) {
			d.giveAway()
			remove := &api.SetStack{Name: "a", Action: api.StackRemove}
			d.world.State.Apply(d.View().Index()+1, &api.Command{Kind: &api.Command_SetStack{SetStack: remove}})
			require.True(d, d.View().Stack("a").GetRemoved(), "any release starts it again")
			require.ErrorContains(d, draft.CheckClaims(d.Context(), d.View(), d.with("a", "web:1"), true), d.what)
		},
		"undoing a move": func(d claimDesk) {
			rollBack := func(stack string) error {
				r := &api.RollbackStackRequest{Stack: stack}
				return errorOf(d.RollbackStack(d.Context(), connect.NewRequest(r)))
			}
			d.finish(d.with("a", "web:1"))
			d.finish(d.without("b", "web:1"))
			d.finish(d.without("a", "web:1"))
			d.finish(d.with("b", "web:2"))
			d.world.Hold("b/", api.TaskState_TASK_STATE_RUNNING)
			require.NoError(d, rollBack("b"))
			require.ErrorContains(d, rollBack("a"), "`orch stack stop b`")
			require.NoError(d, d.set("b", api.StackStop))
			require.NoError(d, rollBack("a"))
		},
		"automatic rollback": func(d claimDesk) {
			d.finish(d.with("a", "web:1"))
			d.world.Hold("a/", api.TaskState_TASK_STATE_RUNNING)
			d.must(d.without("a", "web:2"))
			require.ErrorContains(d, errorOf(d.run(d.with("b", "web:1"), false)), "reserves")
			d.world.EndHold("a/")
			require.NoError(d, d.world.Advance(time.Hour))
			d.must(d.with("b", "web:1"))
		},
		"queued release": func(d claimDesk) {
			d.finish(d.without("a", "web:1"))
			d.world.Hold("a/", api.TaskState_TASK_STATE_RUNNING)
			slow := d.without("a", "web:2")
			slow.Services[0].Update.Supersede = api.SupersedeQueue
			d.must(slow)
			d.must(d.with("a", "web:3"))
			require.ErrorContains(d, errorOf(d.run(d.with("b", "web:1"), false)), "reserves")
		},
		"retry": func(d claimDesk) {
			d.finish(d.without("a", "web:1"))
			d.world.Hold("a/web.1#2", api.TaskState_TASK_STATE_RUNNING)
			bad := d.with("a", "web:2")
			bad.OnFailure = api.OnFailureContinue
			d.must(bad)
			require.NoError(d, d.signal(api.SignalAbort))
			d.world.EndHold("a/web.1#2")
			require.NoError(d, d.world.Advance(time.Hour))
			d.finish(d.with("b", "web:1"))
			require.ErrorContains(d, d.signal(api.SignalRetry), d.what)
			require.NoError(d, d.set("b", api.StackStop))
			require.NoError(d, d.signal(api.SignalRetry))
		},
		"concurrent releases": func(d claimDesk) {
			other := func() { assert.NoError(d, errorOf(d.run(d.with("b", "web:1"), false))) }
			d.Nodes = meanwhile{d.desk, sync.OnceFunc(other)}
			s := d.with("a", "web:1")
			s.Services[0].Task.Pull = api.PullMissing
			require.ErrorContains(d, errorOf(d.run(s, false)), d.what)
		},
		"conflict from an older engine": func(d claimDesk) {
			conflicts := func() map[string]string {
				return status.Service(d.View(), d.View().Service("b/web"), d.world.Now).Conflicts
			}
			d.giveAway()
			require.Empty(d, conflicts())
			require.NoError(d, d.world.SetStack("a", api.StackStart))
			require.Equal(d, map[string]string{"a/web": d.what}, conflicts())
			require.NoError(d, d.scale("b/web"))
			d.finish(d.without("a", "web:1"))
			require.Empty(d, conflicts())
		},
	} {
		for what, claim := range map[string]func(*api.ServiceSpec){
			"shop.test": func(s *api.ServiceSpec) { withRoute(s, &api.RouteSpec{Host: "shop.test", Path: "/"}) },
			"port 8080": func(s *api.ServiceSpec) {
				s.Ports = []*api.PortSpec{{Target: 80, Publish: 8080, Protocol: api.ProtocolTCP, Mode: api.PortIngress}}
			},
		} {
			t.Run(name+"/"+what, func(t *testing.T) { play(claimDesk{newDesk(t), what, claim}) })
		}
	}
}

func TestMemoryCountsWhileARollbackCanNeedIt(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{Memory: 100 << 20})
	deploy := func(stack string, mebibytes int64) error {
		web := container("web")
		web.Task.Resources = &api.Resources{MemoryLimit: mebibytes << 20}
		return d.deploy(stackOf(stack, web))
	}
	require.NoError(t, deploy("s", 90))
	require.NoError(t, d.world.Advance(time.Hour))
	d.world.Hold("s/", api.TaskState_TASK_STATE_RUNNING)
	require.NoError(t, deploy("s", 10))
	require.ErrorContains(t, deploy("s2", 90), "the limit for all")
	d.world.EndHold("s/")
	require.NoError(t, d.world.Advance(time.Hour))
	require.NoError(t, deploy("s2", 90))
}

func TestARetryNeedsTheGrantsOfItsRelease(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{})
	signal := func(signal string) error {
		r := &api.SignalRolloutRequest{Service: "s/web", Signal: signal}
		return errorOf(d.SignalRollout(d.ci, connect.NewRequest(r)))
	}
	d.must(stackOf("s", container("web")))
	require.NoError(t, d.world.Advance(time.Hour))
	d.world.Hold("s/web.1#2", api.TaskState_TASK_STATE_RUNNING)
	next := stackOf("s", privilegedService("web"))
	next.OnFailure = api.OnFailureContinue
	d.must(next)
	require.NoError(t, signal(api.SignalAbort))
	d.world.EndHold("s/web.1#2")
	require.NoError(t, d.world.Advance(time.Hour))
	d.wantGrant("privileged", func() error { return signal(api.SignalRetry) })
}

// Each status looks at the claimants, so they must not grow with the services that merely share a host name.
func TestOnlyClashingRoutesAreClaimants(t *testing.T) {
	d := newDesk(t)
	for i, r := range []*api.RouteSpec{
		{Host: "shop.test", Path: "/"}, {Host: "shop.test", Path: "/a"}, {Host: "shop.test", Path: "/ab"},
		{Host: "shop.test", Path: "/a", Prefix: true}, {Host: "shop.test", Path: "/", Tls: api.TLSPassthrough},
		{Host: "new.test", Path: "/a", RedirectFrom: []string{"shop.test"}}, {Host: "new.test", Path: "/"},
	} {
		web := container("web")
		withRoute(web, r)
		require.NoError(t, errorOf(d.world.Apply(stackOf(fmt.Sprint("s", i), web), "run")))
	}
	v := d.View()
	for _, a := range v.Services() {
		for _, b := range v.Services() {
			want := a != b && spec.RouteClash(a.Spec.Routes[0], b.Spec.Routes[0]) != ""
			require.Equal(t, want, slices.Contains(v.Claimants(a), b), "%s and %s", a.Id, b.Id)
		}
	}
}
