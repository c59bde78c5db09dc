package draft

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

func TestStickyCookiesOfOtherStacks(t *testing.T) {
	w := simtest.New()
	b := &Builder{View: func() state.View { return w.State.View() }}
	for _, c := range []struct{ stack, host, cookie, want string }{
		{"b", "shop.test", "c", "^$"}, {"c", "shop.test", "d", "^$"}, {"d", "blog.test", "c", "^$"},
		{"a", "shop.test", "c", `a/web and b/web both set the sticky cookie "c" .* b/web uses its default name`},
	} {
		stack := &api.StackSpec{Name: c.stack, Services: []*api.ServiceSpec{{
			Name: "web", Mode: api.ModeReplicated, Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "web"},
			Ports: []*api.PortSpec{{Target: 80, Protocol: api.ProtocolTCP, Mode: api.PortIngress}},
			Routes: []*api.RouteSpec{{
				Host: c.host, Path: "/" + c.stack, Port: 80, Tls: api.TLSOff,
				Sticky: &api.Sticky{Cookie: c.cookie, SameSite: api.SameSiteLax},
			}},
		}}}
		d, err := b.complete(t.Context(), &Draft{Release: &api.Release{Stack: c.stack, Spec: stack}})
		require.NoError(t, err)
		require.Regexp(t, c.want, strings.Join(d.Warnings, "\n"))
		_, err = w.Propose(d.Command("ann"))
		require.NoError(t, err)
	}
}
