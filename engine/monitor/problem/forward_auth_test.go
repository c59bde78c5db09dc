package problem

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestDoctorReportsAStoppedAuthenticationService(t *testing.T) {
	for _, c := range []struct{ site, service, url, want string }{
		{"app/web", "sso/a", "", "`orch stack start sso`"},
		{"app/web", "", "https://sso.test/verify", "`orch stack start sso`"},
		{"app/web", "zero", "", "`orch service scale app/zero=1`"},
		{"app/web", "sleeper", "", "^$"},
		{"app/web", "", "https://moved.test/verify", "^$"},
		{"app/web", "", "https://outside.test/verify", "^$"},
		{"app/zero", "sso/a", "", "^$"},
	} {
		p := healthy()
		p.Stacks = []*api.StackStatus{
			{Stack: "sso", Stopped: true, Services: []*api.ServiceStatus{{Name: "a"}}},
			{Stack: "app", Services: []*api.ServiceStatus{
				{Name: "zero", Mode: api.ModeReplicated, Converged: true},
				{Name: "sleeper", Mode: api.ModeReplicated, Converged: true, Autoscale: &api.AutoscaleSpec{}},
			}},
		}
		p.Routes = []*api.RouteStatus{
			{Service: "sso/a", Spec: &api.RouteSpec{Host: "sso.test", Path: "/"}},
			{Service: "sso/a", Spec: &api.RouteSpec{Host: "moved.test", Path: "/"}},
			{Service: "new/a", Spec: &api.RouteSpec{Host: "moved.test", Path: "/"}},
			{Service: c.site, Spec: &api.RouteSpec{ForwardAuth: &api.ForwardAuth{Service: c.service, Url: c.url}}},
		}
		got := ""
		for _, f := range slices.DeleteFunc(p.Examine(), Finding.IsRoutine) {
			got += f.Advice
		}
		require.Regexp(t, c.want, got, c)
	}
}
