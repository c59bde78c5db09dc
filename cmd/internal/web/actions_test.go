package web

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// applyCluster gives the same response to each rollback and scaling.
type applyCluster struct {
	*stackCluster
	response *api.ApplyResponse
	err      error
}

func (c *applyCluster) RollbackStack(
	context.Context, *connect.Request[api.RollbackStackRequest],
) (*connect.Response[api.ApplyResponse], error) {
	return connect.NewResponse(c.response), c.err
}

func (c *applyCluster) ScaleService(
	context.Context, *connect.Request[api.ScaleServiceRequest],
) (*connect.Response[api.ApplyResponse], error) {
	return connect.NewResponse(c.response), c.err
}

func TestRollbackShowsItsPreview(t *testing.T) {
	p := newStackPage(t)
	p.client.releases = []*api.Release{stackRelease(2, "shop:2"), stackRelease(1, "shop:1")}
	c := &applyCluster{stackCluster: p.client, response: &api.ApplyResponse{
		Warnings: []string{"port 80 is taken"},
		Changes: []*api.Change{
			{Action: api.ChangeDelete, Kind: api.KindService, Name: "cache"},
			{Action: api.ChangeUpdate, Kind: api.KindService, Name: "web", Fields: []*api.FieldChange{
				{Path: "replicas", Old: "5", New: "2"},
			}},
		},
	}}
	var releases stackReleases
	st := p.cs.stacks[0]
	show := func() string {
		releases.refresh(t.Context(), c, p.cs, st)
		return releases.list.Render()
	}
	p.has(show(), "removes service cache", "Changes service web: replicas from 5 to 2.", "Warning: port 80 is taken",
		"!is stopped")
	st.Stopped = true
	p.has(show(), "The stack is stopped. Rolling back starts it.")
	st.Release, c.err = 3, errors.New("no leader")
	p.has(show(), "could not be previewed: no leader", "Changes service web", "!removes service")
}

func TestActionsReportWhatHappened(t *testing.T) {
	warned := &api.ApplyResponse{Changed: true, Release: 3, Warnings: []string{"no node has room"}}
	for _, test := range []struct {
		action   string
		response *api.ApplyResponse
		tone     tone
		says     string
	}{
		{"rollback", &api.ApplyResponse{}, good, "Nothing changed"},
		{"rollback", &api.ApplyResponse{Changed: true, Release: 3}, good, "as release 3."},
		{"rollback", warned, warn, "as release 3. No node has room."},
		{"scale", &api.ApplyResponse{}, good, "Nothing changed"},
		{"scale", &api.ApplyResponse{Changed: true, Stopped: true}, good, "once its stack is started"},
		{"scale", warned, warn, "Scaling shop/web to 2 replicas. No node has room."},
	} {
		form := url.Values{"stack": {"shop"}, "release": {"1"}, "service": {"shop/web"}, "replicas": {"2"}}
		got := messageOf(actionNamed(test.action)(t.Context(), &applyCluster{response: test.response}, form))
		require.Contains(t, got.Text, test.says)
		require.Equal(t, test.tone, got.Tone, got.Text)
	}
}

func TestActionRedirectsOnlyWithinTheSite(t *testing.T) {
	s := newSession(t.Context(), newFake(1))
	for back, want := range map[string]string{
		"/service/shop/web?grep=a%09b": "/service/shop/web?grep=a%09b",
		"https://other.test/":          "/",
		"//other.test/":                "/",
		`/\other.test/`:                "/",
		"/\t/other.test/":              "/",
	} {
		request := httptest.NewRequest(http.MethodPost, "/do", nil)
		request.PostForm = url.Values{"action": {"restart"}, "service": {"shop/web"}, "back": {back}}
		response := httptest.NewRecorder()
		s.do(response, request)
		require.Equal(t, want, response.Header().Get("Location"), "%q", back)
	}
}
