package draft

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

func TestRoutesOfOtherStacks(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	b := &Builder{View: func() state.View { return w.State.View() }}
	for i, step := range []struct {
		stack, takeOver string
		redirects       []string
		refusal         string
	}{
		{"old", "", []string{"www.test"}, ""},
		{"new", "", nil, `already serves: to move it without a gap, add take_over = "old" to route()`},
		{"new", "odl", nil, `take_over names stack "odl"; correct it, or remove the route from stack "old" first`},
		{"new", "new", nil, "take_over names its own stack"},
		{"new", "old", nil, `add "www.test" to redirect_from, or remove it from stack "old" first`},
		{"new", "old", []string{"www.test"}, ""},
		{"old", "", []string{"www.test"}, ""},
		{"old", "", []string{"m.test"}, `which stack "new" takes over: add "m.test" to redirect_from there`},
		{"third", "new", []string{"www.test"}, `remove the route from stack "old" first`},
		{"new", "", []string{"www.test"}, `add take_over = "old"`},
	} {
		web := &api.ServiceSpec{
			Name: "web", Mode: api.ModeReplicated, Replicas: 1, Ports: []*api.PortSpec{{Target: 80}},
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "web"},
			Routes: []*api.RouteSpec{{
				Host: "shop.test", Path: "/", Port: 80, Tls: api.TLSOff, TakeOver: step.takeOver,
				RedirectFrom: step.redirects,
			}},
		}
		web.Ports[0].Protocol, web.Ports[0].Mode = api.ProtocolTCP, api.PortIngress
		stack := &api.StackSpec{Name: step.stack, Services: []*api.ServiceSpec{web}}
		d, err := b.complete(t.Context(), &Draft{Release: &api.Release{Stack: step.stack, Spec: stack}})
		if step.refusal != "" {
			require.ErrorContains(t, err, step.refusal, "step %d", i)
			continue
		}
		require.NoError(t, err, "step %d", i)
		_, err = w.Propose(d.Command("ann"))
		require.NoError(t, err)
		require.NoError(t, w.Settle())
	}
}
