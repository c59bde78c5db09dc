package ingress

import (
	"bytes"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"orch/engine/api"
)

// node starts a publisher that trusts one CA for each letter.
func node(t *testing.T, cas string, routes ...*api.Route) *Publisher {
	p := start(t)
	p.Identify(bytes.Split([]byte(cas), nil))
	dialable(t, p, routes[0])
	p.Publish(routes)
	return p
}

// protectedSite returns a client of a node that has some routes, and one of s/web that asks a URL.
func protectedSite(t *testing.T, url string, routes ...*api.Route) *visitor {
	at := free(t)
	_, web := task(t, "web", returnsBody)
	rule := &api.Rule{Host: "shop.test", Path: "/", ForwardAuth: authAt(url), Sticky: &api.Sticky{Cookie: "site"}}
	site := ruled(at, api.ProtocolHTTPS, rule, web)
	site.Service = "s/web"
	p := node(t, "a", append(routes, site)...)
	return &visitor{Client: browser(t, at, certify(t, p, "shop.test"), false), t: t}
}

// portalRoute returns a route of another stack for the host name of the tests' servers.
func portalRoute(t *testing.T, at string, serve http.HandlerFunc) *api.Route {
	_, sso := task(t, "sso", serve)
	r := ruled(at, api.ProtocolHTTP, &api.Rule{Host: "127.0.0.1", Path: "/"}, sso)
	r.Service = "other/sso"
	return r
}

func TestCheckReachesANodeThatLacksTheProtectedRoute(t *testing.T) {
	for _, cas := range []string{"a", "ba"} { // the second one is ahead in a rotation
		there := free(t)
		node(t, cas, portalRoute(t, there, describesCheck))
		protectedSite(t, "http://"+there, portalRoute(t, free(t), describesCheck)).get("/admin", "418")
		protectedSite(t, "http://"+there).get("/admin", "502") // the sender lacks the portal
	}
}

func TestClientCannotCauseAReferral(t *testing.T) {
	there := free(t)
	wiki := &api.Rule{Host: "wiki.test", Path: "/", ForwardAuth: authAt("http://" + there)}
	other := node(t, "b", portalRoute(t, there, oauth2Proxy), ruled(there, api.ProtocolHTTP, wiki))
	echo := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		maps.Copy(w.Header(), r.Header)
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer echo.Close()
	for _, url := range []string{"http://" + there, echo.URL} {
		v := protectedSite(t, url, portalRoute(t, free(t), returnsBody))
		v.get("/admin", "401", "X-Orch-Forward-Auth: wiki.test/",
			"X-Orch-Portal: / 127.0.0.1/", "X-Orch-Cluster: "+other.portals.cluster())
	}
}

func TestCheckPassesALoadBalancer(t *testing.T) {
	const asked = "418 127.0.0.1/check /admin"
	for name, c := range map[string]struct {
		change       func(portal *api.Route)
		prefix, want string
	}{
		"a route":          {func(*api.Route) {}, "", asked},
		"a rewritten path": {func(*api.Route) {}, "/sso", "502"},
		"a public port":    {func(r *api.Route) { r.Rule, r.HostIp = nil, "" }, "", asked},
		"a private port":   {func(r *api.Route) { r.Rule = nil }, "", "502"},
	} {
		t.Run(name, func(t *testing.T) {
			to := &url.URL{Scheme: "http", Host: free(t), Path: c.prefix}
			portal := portalRoute(t, to.Host, describesCheck)
			c.change(portal)
			balancer := httptest.NewServer(httputil.NewSingleHostReverseProxy(to))
			defer balancer.Close()
			protectedSite(t, balancer.URL+"/check", portal).get("/admin", c.want)
		})
	}
}

func TestPortalCannotReplaceTheCheckedRequest(t *testing.T) {
	at := free(t)
	portal := portalRoute(t, at, describesCheck)
	portal.Rule.RequestHeaders = map[string]string{"x-forwarded-host": "sso.test", "X-Forwarded-Uri": ""}
	protectedSite(t, "http://"+at, portal).get("/admin", "418 127.0.0.1/ /admin")
}

func TestPortalKeepsTheStickyCookieOfTheSite(t *testing.T) {
	for cookie, want := range map[string]int{"site": 1, "portal": 2} {
		at := free(t)
		portal := portalRoute(t, at, describesCheck)
		portal.Rule.Sticky = &api.Sticky{Cookie: cookie}
		if got := protectedSite(t, "http://"+at, portal).get("/in", "200").Header["Set-Cookie"]; len(got) != want {
			t.Errorf("with the portal's cookie %q, the client receives %q", cookie, got)
		}
	}
}

func TestCheckTrustsOnlyTheClustersOwnCertificate(t *testing.T) {
	_, sso := task(t, "sso", describesCheck)
	portal := func(at string) *api.Route {
		return ruled(at, api.ProtocolHTTPS, &api.Rule{Host: "localhost", Path: "/"}, sso)
	}
	foreign, own := free(t), free(t)
	certify(t, node(t, "a", portal(foreign)), "localhost")
	p := node(t, "a", portal(own))
	v := &visitor{Client: browser(t, own, certify(t, p, "shop.test", "localhost"), false), t: t}
	for at, want := range map[string]string{own: "418 localhost/ /admin", foreign: "502"} {
		auth := authAt(strings.Replace(at, "127.0.0.1", "https://localhost", 1))
		site := ruled(own, api.ProtocolHTTPS, &api.Rule{Host: "shop.test", Path: "/", ForwardAuth: auth}, sso)
		p.Publish([]*api.Route{portal(own), site})
		v.get("/admin", want)
	}
}
