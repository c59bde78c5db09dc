package web

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// searchedCluster has a name of each kind.
type searchedCluster struct {
	*cluster
	volumesFail error
	volumeCalls atomic.Int32
}

func (c *searchedCluster) ListServices(
	context.Context, *connect.Request[api.ListServicesRequest],
) (*connect.Response[api.ListServicesResponse], error) {
	return respond(c.cluster, &api.ListServicesResponse{Stacks: []*api.StackStatus{
		{Stack: "shop", Services: []*api.ServiceStatus{{Name: "web"}, {Name: "report", Mode: api.ModeJob}}},
		{Stack: "webshop", Services: []*api.ServiceStatus{{Name: "db"}}},
		{Stack: "old-shop", Removed: true},
	}})
}

func (c *searchedCluster) ListRoutes(
	context.Context, *connect.Request[api.ListRoutesRequest],
) (*connect.Response[api.ListRoutesResponse], error) {
	return respond(c.cluster, &api.ListRoutesResponse{Routes: []*api.RouteStatus{{Host: "Shop.test", Path: "/"}}})
}

func (c *searchedCluster) ListSecrets(
	context.Context, *connect.Request[api.ListSecretsRequest],
) (*connect.Response[api.ListSecretsResponse], error) {
	return respond(c.cluster, &api.ListSecretsResponse{Secrets: []*api.SecretValue{
		{Id: "shop/key@1", Stack: "shop", Name: "key"}, {Id: "token@2", Name: "token"},
		{Id: "shop/key@3", Stack: "shop", Name: "key"},
	}})
}

func (c *searchedCluster) ListVolumes(
	context.Context, *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	if c.volumeCalls.Add(1); c.volumesFail != nil {
		return nil, c.volumesFail
	}
	return respond(c.cluster, &api.ListVolumesResponse{Volumes: []*api.VolumeStatus{{Id: "webshop/db"}}})
}

func TestSearchRanksNames(t *testing.T) {
	c := &searchedCluster{cluster: newFake(1)}
	s := newSession(t.Context(), c)
	defer s.end()
	cs, err := s.watcher.fetch(t.Context(), nil)
	require.NoError(t, err)
	for query, want := range map[string]string{
		" SHOP ": "/stack/shop /service/shop/web /job/shop/report /routes /secrets#secrets:shop/key " +
			"/task/shop/web.1%231 /stack/webshop /service/webshop/db /volume/webshop/db",
		"web":     "/service/shop/web /stack/webshop /service/webshop/db /volume/webshop/db /task/shop/web.1%231",
		"db shop": "/service/webshop/db /volume/webshop/db",
		"alert":   pathOf("node", evil),
		"token":   "/secrets#secrets:token%20",
		"old":     "",
		"":        "",
	} {
		var got []string
		for _, e := range s.lookUp(t.Context(), cs, query).entries {
			got = append(got, e.Address)
		}
		require.Equal(t, want, strings.Join(got, " "), "%q", query)
	}
	require.EqualValues(t, 1, c.volumeCalls.Load())
}

func TestSearchPages(t *testing.T) {
	logins, key := SingleUseLogins(&searchedCluster{cluster: newFake(150), volumesFail: errors.New(evil)})
	b := visit(t, listen(t, logins))
	code, _ := b.get("/suggestions?q=web")
	require.Equal(t, http.StatusUnauthorized, code)
	b.get("/login?key=" + key)
	b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for path, wanted := range map[string][]string{
		"/search?q=web":                      {`<a href="/service/shop/web">See Other`},
		"/search?q=web&all=1":                {"153 results", "the best 100", "Volumes could not be searched"},
		"/search?q=repo":                     {"1 result ", `href="/job/shop/report"`},
		"/search?q=nothing":                  {"No name matches"},
		"/search":                            {"Type a name"},
		"/search?q=" + url.QueryEscape(evil): {"See Other"},
		"/search?q=%3Cscript%3Ealert":        {"1 result for “&lt;script&gt;alert”"},
		"/suggestions?q=web":                 {"suggestion-7", `href="/search?all=1&amp;q=web">Show all 153 results`},
		"/suggestions?q=alert":               {"&lt;script&gt;", "Volumes could not be searched"},
		"/suggestions?q=nothing":             {"No name matches"},
	} {
		_, text := b.get(path)
		for _, want := range wanted {
			require.Contains(t, text, want, path)
		}
		for _, unwanted := range []string{"<script>", "\x1b", "\u202e", "suggestion-8", "shop/web.99#"} {
			require.NotContains(t, text, unwanted, path)
		}
	}
}
