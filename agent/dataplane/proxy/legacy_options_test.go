package proxy

import (
	"testing"

	"orch/engine/api"
)

func TestEarlierProcessesSkipNoGuard(t *testing.T) {
	rules := map[*api.Rule]bool{ // whether it is closed
		{Host: "a.test", Path: "/", Compress: &api.Compression{}}:         false,
		{Host: "a.test", Path: "/admin", ForwardAuth: &api.ForwardAuth{}}: true,
		{Host: "a.test", Path: "/login", RateLimit: &api.RateLimit{}}:     true,
		{Host: "b.test", Path: "/"}:                                       true,
		{Host: "b.test", Path: "/admin", Prefix: true}:                    true,
		{Host: "c.test", Path: "/", Maintenance: &api.Maintenance{}}:      true,
		{Host: "d.test", Path: "/", Redirect: "https://d.test[:8443]"}:    false,
	}
	all := &api.Published{}
	for rule := range rules {
		all.Routes = append(all.Routes, &api.Route{Rule: rule, Targets: []*api.Target{{TaskId: "t"}}})
	}
	for i, r := range withoutOptions(all).Routes {
		given := all.Routes[i].Rule
		if want := rules[given]; r.Rule.Closed != want || (len(r.Targets) == 0) != want || given.Closed {
			t.Errorf("%v became %v", given, r)
		}
		if given.Redirect != "" && r.Rule.Redirect != "https://d.test:8443" {
			t.Errorf("it redirects to %s", r.Rule.Redirect)
		}
	}
}
