package ingress

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// described returns the status of a response, some of its header fields, and its body.
func described(t *testing.T, c *http.Client, r *http.Request, fields ...string) string {
	t.Helper()
	a, err := c.Do(r)
	require.NoError(t, err)
	defer a.Body.Close()
	body, err := io.ReadAll(a.Body)
	require.NoError(t, err)
	require.Empty(t, a.Header[outcomeField])
	all := []string{fmt.Sprint(a.StatusCode)}
	for _, name := range fields {
		all = append(all, a.Header.Get(name))
	}
	return strings.Join(append(all, string(body)), "|")
}

func requestFor(t *testing.T, url string) *http.Request {
	r, err := http.NewRequest(http.MethodGet, url, nil)
	require.NoError(t, err)
	return r
}

// What a node answers itself is the route's page, or a text without internals, whatever the client and the task speak.
func TestErrorPagesAndMaintenance(t *testing.T) {
	p, at := start(t), free(t)
	handler := func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/abort" {
			panic(http.ErrAbortHandler)
		}
		http.Error(w, "from the task", http.StatusBadGateway)
	}
	_, modern := task(t, "a", handler)
	server := httptest.NewServer(http.HandlerFunc(handler))
	defer server.Close()
	old := &api.Target{TaskId: "s/old#1", Address: server.Listener.Addr().String()}
	page := func(s string) *api.ErrorPage { return &api.ErrorPage{ContentType: "text/html", Content: []byte(s)} }
	pages := map[string]*api.ErrorPage{"5xx": page("5xx"), "503": page("503"), "403": page("403")}
	own := map[string]*api.ErrorPage{"maintenance": page("<p>{{message}}")}
	data := map[string]*api.ErrorPage{
		"maintenance": {ContentType: "application/json", Content: []byte(`{"why": "{{message}}"}`)},
	}
	message, here := &api.Maintenance{Message: `<b>"soon"`}, &api.Maintenance{Allow: []string{"127.0.0.0/8"}}
	bare := &api.Maintenance{}
	const plain, later = "text/plain; charset=utf-8", "|60|no-store|"
	cases := []struct {
		rule       *api.Rule
		path, want string
	}{
		{&api.Rule{}, "/abort", "502|" + plain + "|||the service sent no valid response\n"},
		{&api.Rule{ErrorPages: pages}, "/abort", "502|text/html|||5xx"},
		{&api.Rule{ErrorPages: pages}, "/", "502|" + plain + "|||from the task\n"},
		{&api.Rule{ErrorPages: pages, Closed: true}, "/", "503|text/html|||503"},
		{&api.Rule{ErrorPages: pages, Allow: []string{"10.0.0.0/8"}}, "/", "403|text/html|||403"},
		{&api.Rule{Maintenance: bare}, "/", "503|" + plain + later + "this site is down for maintenance\n"},
		{&api.Rule{Maintenance: bare, ErrorPages: pages}, "/", "503|text/html" + later + "503"},
		{&api.Rule{Maintenance: message, ErrorPages: pages}, "/", "503|" + plain + later + "<b>\"soon\"\n"},
		{&api.Rule{Maintenance: message, ErrorPages: own}, "/", "503|text/html" + later + "<p>&lt;b&gt;&#34;soon&#34;"},
		{
			&api.Rule{Maintenance: message, ErrorPages: data}, "/",
			"503|application/json" + later + `{"why": "\u003cb\u003e\"soon\""}`,
		},
		{&api.Rule{Maintenance: here}, "/", "502|" + plain + "|||from the task\n"},
		{&api.Rule{Maintenance: here, Users: []string{""}}, "/", "401|"},
		{&api.Rule{Maintenance: here, Allow: []string{"10.0.0.0/8"}}, "/", "403|"},
	}
	for i, c := range cases { // a rule must not change once it is published
		c.rule.Host, c.rule.Path = fmt.Sprintf("h%d.site.test", i), "/"
	}
	roots := certify(t, p, "*.site.test")
	for _, target := range []*api.Target{modern, old} {
		var routes []*api.Route
		for _, c := range cases {
			routes = append(routes, ruled(at, "https", c.rule, target))
		}
		dialable(t, p, routes[0])
		p.Publish(routes)
		for _, http2 := range []bool{false, true} {
			client := browser(t, at, roots, http2)
			for i, c := range cases {
				r := requestFor(t, "https://"+c.rule.Host+c.path)
				got := described(t, client, r, "Content-Type", "Retry-After", "Cache-Control")
				if got != c.want && !(strings.HasSuffix(c.want, "|") && strings.HasPrefix(got, c.want)) {
					t.Errorf("case %d, %s, HTTP/2 %v: got %q, want %q", i, target.TaskId, http2, got, c.want)
				}
			}
		}
	}

	p.Publish([]*api.Route{ruled(at, "https", cases[1].rule, modern)})
	call := requestFor(t, "https://h1.site.test/abort")
	call.Header.Set("Content-Type", "application/grpc")
	require.Equal(t, "200|14|the%20service%20sent%20no%20valid%20response|",
		described(t, browser(t, at, roots, true), call, "Grpc-Status", "Grpc-Message"))
}

func TestChallengesPassMaintenance(t *testing.T) {
	p, at := start(t), free(t)
	require.NoError(t, p.Certify([]*api.NameCertificate{{Name: "a.test", Token: "t", Authorization: "t.key"}}))
	dialable(t, p, ruled(at, "http", &api.Rule{Host: "a.test", Path: "/", Maintenance: &api.Maintenance{}}))
	r := requestFor(t, "http://a.test"+challengePath+"t")
	require.Equal(t, "200|t.key\n", described(t, browser(t, at, nil, false), r))
}
