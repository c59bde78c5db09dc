package draft

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
)

func TestAForwardAuthThatChecksItself(t *testing.T) {
	for url, loops := range map[string]bool{
		"http://a.test": true, "https://A.test:443/verify?x": true, "http://a.test/opened": true,
		"http://a.test/open": false, "http://a.test/open/x": false, "http://a.test/prefixed": false,
		"http://a.test:9091/verify": false, "http://c.test/": false, "": false,
		"http://b.test/back": true, "http://b.test/itself": false,
	} {
		stack := &api.StackSpec{Name: "s", Services: []*api.ServiceSpec{{Name: "web", Routes: []*api.RouteSpec{
			{Host: "a.test", Path: "/", ForwardAuth: &api.ForwardAuth{Url: url}},
			{Host: "a.test", Path: "/open"}, {Host: "a.test", Path: "/prefix", Prefix: true},
			{Host: "b.test", Path: "/back", ForwardAuth: &api.ForwardAuth{Url: "http://a.test/"}},
			{Host: "b.test", Path: "/itself", ForwardAuth: &api.ForwardAuth{Url: "http://b.test/itself"}},
		}}}}
		got := strings.Join(authLoopWarnings(simtest.New().State.View(), stack), "\n")
		require.Equal(t, loops, strings.Contains(got, "of route a.test/ "), url)
	}
}
