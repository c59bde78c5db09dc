package ingress

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

func authAt(url string) *api.ForwardAuth {
	return &api.ForwardAuth{Url: url, Timeout: durationpb.New(time.Minute)}
}

// describesCheck admits requests for its own host name, as login portals do, and for /in. It tells others what it got.
func describesCheck(w http.ResponseWriter, r *http.Request) {
	if h := r.Header; h.Get("X-Forwarded-Host") == "shop.test" && h.Get("X-Forwarded-Uri") != "/in" {
		w.WriteHeader(http.StatusTeapot)
		host, _, _ := strings.Cut(r.Host, ":")
		fmt.Fprint(w, host, r.RequestURI, " ", h.Get("X-Forwarded-Uri"), " ", h["X-Tenant"])
	}
}

// portalSite returns a client of a route of s/web whose forward_auth has the URL of a portal. That route appears later,
// as change leaves it.
func portalSite(t *testing.T, http2 bool, change func(site, portal *api.Route)) (*visitor, *Publisher, []*api.Route) {
	p, at, portalAt := start(t), free(t), free(t)
	_, web := task(t, "web", returnsBody)
	_, sso := task(t, "sso", describesCheck)
	rule := &api.Rule{Host: "shop.test", Path: "/", ForwardAuth: authAt("http://" + portalAt + "/sso/check?a")}
	site := ruled(at, api.ProtocolHTTPS, rule, web)
	portal := ruled(portalAt, api.ProtocolHTTP, &api.Rule{Host: "127.0.0.1", Path: "/"}, sso)
	site.Service, portal.Service = "s/web", "other/sso"
	change(site, portal)
	v := &visitor{Client: browser(t, at, certify(t, p, "shop.test"), http2), t: t, http2: http2}
	dialable(t, p, site)
	v.get("/in", "502")
	all := []*api.Route{site, portal}
	p.Publish(all)
	return v, p, all
}

func TestForwardAuthByTheURLOfARoute(t *testing.T) {
	const asked = "418 127.0.0.1/sso/check?a /admin []"
	secure, cas := tlsTask(t, "secure", false, describesCheck)
	_, gate := task(t, "gate", func(w http.ResponseWriter, r *http.Request) {
		if w.Header().Set("X-Tenant", r.Header.Get("X-Forwarded-Uri")); r.Header.Get("Authorization") == "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})
	for name, c := range map[string]struct {
		change        func(site, portal *api.Route)
		forAnn, forIn string // responses to Ann's request for /admin, and then to an anonymous one for /in
	}{
		"open":             {func(_, _ *api.Route) {}, asked, "200"},
		"a wildcard":       {func(_, r *api.Route) { r.Rule.Host = "*.0.0.1" }, asked, "200"},
		"a published port": {func(_, r *api.Route) { r.Rule = nil }, asked, "200"},
		"changes requests": {func(_, r *api.Route) {
			r.Rule.Path, r.Rule.StripPath, r.Rule.RequestHeaders = "/sso", true, map[string]string{"X-Tenant": "a"}
		}, "418 127.0.0.1/check?a /admin [a]", "200"},
		"task_tls": {func(_, r *api.Route) {
			r.Targets, r.Rule.TaskTls, r.Rule.TaskCas = []*api.Target{secure}, trusting, cas
		}, asked, "200"},
		"auth":          {func(_, r *api.Route) { r.Rule.Users = []string{ann} }, asked, "401"},
		"allows nodes":  {func(_, r *api.Route) { r.Rule.Allow = []string{"127.0.0.1"} }, asked, "200"},
		"allows others": {func(_, r *api.Route) { r.Rule.Allow = []string{"192.0.2.9"} }, "403", "403"},
		"client_ca":     {func(_, r *api.Route) { r.Rule.Certified = true }, "502", "502"},
		"stopped":       {func(_, r *api.Route) { r.Rule.Closed = true }, "503", "503"},
		"maintenance":   {func(_, r *api.Route) { r.Rule.Maintenance = &api.Maintenance{} }, "503", "503"},
		"rate_limit": {func(_, r *api.Route) {
			r.Rule.RateLimit = &api.RateLimit{Requests: 1, Burst: 1, Per: durationpb.New(time.Hour)}
		}, asked, "429"},
		"forward_auth": {func(_, r *api.Route) {
			r.Rule.ForwardAuth, r.AuthTargets = authBy("/", "X-Tenant"), []*api.Target{gate}
		}, "418 127.0.0.1/sso/check?a /admin [/sso/check?a]", "401"},
		"checks itself": {func(site, r *api.Route) { r.Rule.ForwardAuth = site.Rule.ForwardAuth }, "508", "508"},
	} {
		for _, http2 := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/", http2), func(t *testing.T) {
				v, _, _ := portalSite(t, http2, c.change)
				v.get("/admin", c.forAnn, asAnn, "X-Orch-Forward-Auth: another.test/")
				v.get("/in", c.forIn)
			})
		}
	}
}

// The node's "200 asleep" for an ignored path must not count as the portal's consent.
func TestForwardAuthByTheURLOfASleepingService(t *testing.T) {
	var tasks []*api.Target
	v, p, all := portalSite(t, false, func(_, portal *api.Route) {
		tasks, portal.Targets = portal.Targets, nil
		portal.Autoscaled = &api.Autoscaled{Service: portal.Service, Asleep: true, Ignore: []string{"/sso/check?a"}}
	})
	s := &scaledSite{visitor: v}
	result := s.later(v.request(http.MethodGet, "/admin", nil))
	require.Eventually(t, func() bool { return len(p.Awaited())+len(result) > 0 }, time.Minute, time.Millisecond)
	awake := ruled(fmt.Sprint(all[1].HostIp, ":", all[1].Port), api.ProtocolHTTP, all[1].Rule, tasks...)
	awake.Service = all[1].Service
	p.Publish([]*api.Route{all[0], awake})
	require.Contains(t, <-result, "418")
}

// A route for the name of a server outside the cluster doesn't get its checks, not even within one stack: a CDN may
// send only the URL's path to that server, and the route's pages would admit everybody.
func TestForwardAuthFollowsItsURL(t *testing.T) {
	outside := httptest.NewServer(http.HandlerFunc(oauth2Proxy))
	defer outside.Close()
	for _, c := range []struct{ service, host string }{
		{"other/sso", "127.0.0.1"}, {"s/sso", "*.0.0.1"}, {"s/sso", "127.0.0.1"},
	} {
		v, p, all := portalSite(t, false, func(_, _ *api.Route) {})
		at := fmt.Sprint(all[0].HostIp, ":", all[0].Port)
		rule := &api.Rule{Host: "shop.test", Path: "/", ForwardAuth: authAt(outside.URL)}
		site := ruled(at, api.ProtocolHTTPS, rule, all[0].Targets...)
		rule = &api.Rule{Host: c.host, Path: "/"}
		portal := ruled(outside.Listener.Addr().String(), api.ProtocolHTTP, rule, all[1].Targets...)
		site.Service, portal.Service, portal.HostIp = "s/web", c.service, "127.0.0.2"
		p.Publish([]*api.Route{site, portal})
		v.get("/in", "401")
	}
}
