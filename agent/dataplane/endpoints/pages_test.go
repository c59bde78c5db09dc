package endpoints

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/dataplane/rules"
	"orch/engine/api"
)

// A redirect leads to a port that the client can reach.
func TestPortsOfRedirects(t *testing.T) {
	inner := &api.EndpointRouting{HttpPort: 8080, HttpsPort: 8443}
	public := &api.EndpointRouting{HttpPort: 8080, HttpsPort: 8443, PublicHttpsPort: 4443}
	half := &api.EndpointRouting{HttpPort: 80, HttpsPort: 8443}
	for _, c := range []struct {
		routing    *api.EndpointRouting
		secure     bool
		host, want string
	}{
		{inner, false, "a.test", "https://a.test/x"},
		{inner, false, "a.test:80", "https://a.test/x"},
		{inner, false, "a.test:8080", "https://a.test:8443/x"},
		{inner, false, "www.a.test:8080", "https://a.test:8443/x"},
		{inner, true, "www.a.test", "https://a.test/x"},
		{inner, true, "www.a.test:8443", "https://a.test:8443/x"},
		{inner, true, "www.a.test:9443", "https://a.test:9443/x"},
		{inner, true, "www.a.test:1@b.test", "https://a.test:8443/x"},
		{public, false, "a.test", "https://a.test:4443/x"},
		{public, true, "www.a.test:8443", "https://a.test:4443/x"},
		{half, false, "a.test", "https://a.test:8443/x"},
		{half, true, "www.a.test", "https://a.test/x"},
	} {
		route := &api.RouteSpec{Host: "a.test", Path: "/", Tls: api.TLSInternal, RedirectFrom: []string{"www.a.test"}}
		var all []*api.Route
		for _, r := range (&table{routing: c.routing}).routesOf(&api.EndpointService{}, route, nil) {
			if c.secure == (r.Protocol == api.ProtocolHTTPS) {
				all = append(all, r)
			}
		}
		q := &rules.Request{Secure: c.secure, Host: []byte(c.host), Target: []byte("/x")}
		got := rules.New(all).Find(q.Host, q.Target).Answer(q)
		require.Equal(t, []string{"Location: " + c.want}, got.Fields, "%v", c)
	}
}

func TestPageTypes(t *testing.T) {
	for _, c := range [][3]string{
		{"down", "\n<main>", "text/html"}, {"down", `{"a": 1}`, "application/json"}, {"down", "a <b>", "text/plain"},
		{"down.txt", "<b>", "text/plain"}, {"down.html", "a", "text/html"}, {"down.json", "a", "application/json"},
	} {
		require.Contains(t, pageType(c[0], []byte(c[1])), c[2], c)
	}
}
