package endpoints

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestServicesShareNoStickyCookie(t *testing.T) {
	for _, c := range []struct{ first, second, cookie string }{
		{"a.test/", "a.test/b", ""}, {"*.test/", "a.test/b", ""}, {"a.test/b", "*.test/", ""},
		{"a.test/", "b.test/", "c"}, {"*.test/", "a.test/", "c"},
	} {
		sticky := &api.Sticky{Cookie: "c"}
		service := func(id, at string) *api.EndpointService {
			host, path, _ := strings.Cut(at, "/")
			route := &api.RouteSpec{Host: host, Path: "/" + path, Tls: api.TLSInternal, Sticky: sticky}
			return &api.EndpointService{Id: id, Routes: []*api.RouteSpec{route}}
		}
		var tab table
		tab.follow(&api.Endpoints{
			Full: true, Routing: &api.EndpointRouting{HttpPort: 80, HttpsPort: 443},
			Services: []*api.EndpointService{service("b/web", c.second), service("a/web", c.first)},
		})
		got := map[string][]string{}
		for _, row := range tab.routes("n", nil) {
			got[row.Service] = append(got[row.Service], row.Rule.Sticky.Cookie)
		}
		require.Equal(t, map[string][]string{"a/web": {"c", "c"}, "b/web": {c.cookie, c.cookie}}, got, c)
	}
}
