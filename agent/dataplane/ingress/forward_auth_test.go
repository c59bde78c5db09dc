package ingress

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// authelia responds like Authelia's endpoint /api/authz/forward-auth. The sources are in internal/handlers:
// handleAuthzGetObjectForwardAuth, handleAuthzAuthorizedStandard, isAuthzResult and getAuthzRedirectStatusCode. Its
// policy is "bypass" for /app/public, and "deny" for /app/root.
func authelia(w http.ResponseWriter, r *http.Request) {
	h := r.Header
	method, uri := h.Get("X-Forwarded-Method"), h.Get("X-Forwarded-Uri")
	session, _ := r.Cookie("authelia_session")
	switch known := session != nil && session.Value == "ann"; {
	case r.Method != http.MethodGet || r.RequestURI != "/api/authz/forward-auth" || method == "":
		w.WriteHeader(http.StatusBadRequest)
	case uri == "/app/root":
		http.Error(w, "403 Forbidden", http.StatusForbidden)
	case known:
		w.Header()["Remote-User"], w.Header()["Remote-Groups"] = []string{"ann"}, []string{"admins,dev"}
	case uri == "/app/public": // an anonymous user has no headers
	default:
		target := h.Get("X-Forwarded-Proto") + "://" + h.Get("X-Forwarded-Host") + uri
		w.Header().Set("Location", "https://auth.test/?"+url.Values{"rd": {target}, "rm": {method}}.Encode())
		switch {
		case !strings.Contains(h.Get("Accept"), "text/html"):
			w.WriteHeader(http.StatusUnauthorized)
		case method == http.MethodGet:
			w.WriteHeader(http.StatusFound)
		default:
			w.WriteHeader(http.StatusSeeOther)
		}
	}
}

// oauth2Proxy responds like the endpoint /oauth2/auth of oauth2-proxy with --set-xauthrequest (AuthOnly in
// oauthproxy.go). It refreshes a session, or clears one that is invalid, in cookies that are split at 4 KB
// (pkg/sessions/cookie/session_store.go).
func oauth2Proxy(w http.ResponseWriter, r *http.Request) {
	switch r.Header.Get("Cookie") {
	case "_oauth2_proxy=old":
		w.Header()["Set-Cookie"] = []string{"_oauth2_proxy_0=a", "_oauth2_proxy_1=b"}
		fallthrough
	case "_oauth2_proxy=fresh":
		w.Header().Set("X-Auth-Request-User", "ann")
		w.WriteHeader(http.StatusAccepted)
	default:
		w.Header()["Set-Cookie"] = []string{"_oauth2_proxy_0=", "_oauth2_proxy_1="}
		http.Error(w, "Unauthorized", http.StatusUnauthorized)
	}
}

func authBy(path string, copied ...string) *api.ForwardAuth {
	return &api.ForwardAuth{Service: "s/sso", Path: path, CopyHeaders: copied, Timeout: durationpb.New(time.Minute)}
}

// checkedBy makes a handler the authentication service of all routes, behind a task that can't be reached.
func checkedBy(h http.HandlerFunc) func(*testing.T, *Publisher, []*api.Route) {
	return func(t *testing.T, _ *Publisher, routes []*api.Route) {
		_, sso := task(t, "sso", h)
		for _, r := range routes {
			r.AuthTargets = append(to(free(t)), sso)
		}
	}
}

// reportsUser responds with the request's target, its body, and all header fields that may name a user.
func reportsUser(w http.ResponseWriter, r *http.Request) {
	var all []string
	for name, values := range r.Header {
		if lower := strings.ToLower(name); strings.HasPrefix(lower, "remote") || strings.HasSuffix(lower, "user") {
			all = append(all, name+"="+strings.Join(values, "+"))
		}
	}
	slices.Sort(all)
	n, _ := io.Copy(io.Discard, r.Body)
	w.Header().Set("Set-Cookie", "cart=1")
	fmt.Fprint(w, r.RequestURI, " ", n, " ", all)
}

func TestForwardAuth(t *testing.T) {
	const session, html = "Cookie: authelia_session=ann", "Accept: text/html"
	outside := httptest.NewServer(http.HandlerFunc(oauth2Proxy))
	defer outside.Close()
	runOptions(t, option{
		name: "Authelia",
		rules: []*api.Rule{{
			Path: "/app", StripPath: true,
			ForwardAuth: authBy("/api/authz/forward-auth", "remote-user", "Remote-Groups"),
		}},
		task: reportsUser, prepare: checkedBy(authelia),
		check: func(t *testing.T, v *visitor) {
			v.get("/app/a?b", "302", html).hasHeader(t, "Location",
				"https://auth.test/?rd=https%3A%2F%2Fshop.test%2Fapp%2Fa%3Fb&rm=GET")
			v.expect(v.request("POST", "/app/a", strings.NewReader("x"), html), "303")
			v.get("/app/a", "401", "X-Forwarded-Uri: /app/public")
			v.get("/app/root", "403 403 Forbidden", session)
			const ann = " [Remote-Groups=admins,dev Remote-User=ann]"
			v.get("/app/a", "200 /a 0"+ann, session, "Remote-User: root", "Remote_User: root")
			v.get("/app/public", "200 /public 0 []", "Remote-User: root", "REMOTE_USER: root", "Remote.Groups: a")
			body := io.MultiReader(strings.NewReader(strings.Repeat("x", 300_000)))
			v.expect(v.request("PUT", "/app/a", body, session, "Expect: 100-continue"), "200 /a 300000"+ann)
		},
	}, option{
		name: "oauth2-proxy by its URL",
		rules: []*api.Rule{{ForwardAuth: &api.ForwardAuth{
			Url: outside.URL + "/oauth2/auth", CopyHeaders: []string{"X-Auth-Request-User"},
			Timeout: durationpb.New(time.Minute),
		}}},
		task: reportsUser,
		check: func(t *testing.T, v *visitor) {
			p := v.get("/", "401 Unauthorized\n")
			p.hasHeader(t, "Set-Cookie", "_oauth2_proxy_0=, _oauth2_proxy_1=")
			p.hasHeader(t, "Content-Type", "text/plain; charset=utf-8")
			p = v.get("/", "200 / 0 [X-Auth-Request-User=ann]", "Cookie: _oauth2_proxy=old")
			p.hasHeader(t, "Set-Cookie", "cart=1, _oauth2_proxy_0=a, _oauth2_proxy_1=b")
			p.hasHeader(t, "Cache-Control", "private")
			v.get("/", "200", "Cookie: _oauth2_proxy=fresh").hasHeader(t, "Set-Cookie", "cart=1")
		},
	}, option{
		name:  "Proxy-Authorization",
		rules: []*api.Rule{{ForwardAuth: authBy("/")}},
		task:  reportsForged,
		prepare: checkedBy(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("Proxy-Authorization") == "" {
				w.Header().Set("Proxy-Authenticate", "Basic")
				w.WriteHeader(http.StatusProxyAuthRequired)
			}
		}),
		check: func(t *testing.T, v *visitor) {
			v.get("/", "407").hasHeader(t, "Proxy-Authenticate", "Basic")
			v.get("/", "200 []", "Proxy-Authorization: forged")
		},
	}, option{
		name:  "what the service receives",
		rules: []*api.Rule{{ForwardAuth: authBy("/check?a=b", "Authorization", "X-Forwarded-User")}},
		task:  reportsUser,
		prepare: checkedBy(func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Forwarded-Uri") == "/in" {
				w.Header().Set("X-Forwarded-User", "ann")
				return
			}
			w.WriteHeader(http.StatusTeapot)
			fmt.Fprint(w, r.Method, " ", r.Host, r.RequestURI, " ", r.ContentLength, " ", r.Header)
		}),
		check: func(t *testing.T, v *visitor) {
			r := v.request("DELETE", "/a%2Fb?c", strings.NewReader("body"), "Authorization: Bearer x", "User-Agent: u",
				"X-Forwarded-User: root", "X_Forwarded_Method: GET", "X-Original-Url: /", "X-Real-Ip: 10.0.0.1")
			r.Host = "Shop.Test.:443"
			v.expect(r, "418 GET shop.test:443/check?a=b 0 map[Authorization:[Bearer x] User-Agent:[u] "+
				"X-Forwarded-For:[127.0.0.1] X-Forwarded-Host:[shop.test:443] X-Forwarded-Method:[DELETE] "+
				"X-Forwarded-Proto:[https] X-Forwarded-Uri:[/a%2Fb?c] X-Real-Ip:[127.0.0.1]]")
			v.get("/in", "200 /in 0 [X-Forwarded-User=ann]", "X-Forwarded-User: root")
		},
	})
}

func TestForwardAuthFailsClosed(t *testing.T) {
	soon := durationpb.New(20 * time.Millisecond)
	runOptions(t, option{
		name: "faults",
		rules: []*api.Rule{
			{Path: "/hung", ForwardAuth: &api.ForwardAuth{Service: "s/sso", Path: "/hung", Timeout: soon}},
			{Path: "/closes", ForwardAuth: authBy("/closes")},
			{Path: "/cut", ForwardAuth: authBy("/cut")},
			{Path: "/large", ForwardAuth: authBy("/large")},
			{Path: "/stopped", ForwardAuth: &api.ForwardAuth{Timeout: durationpb.New(time.Hour)}},
			{Path: "/url", ForwardAuth: &api.ForwardAuth{Url: "http://" + free(t), Timeout: durationpb.New(time.Hour)}},
			{Path: "/unready", ForwardAuth: &api.ForwardAuth{Service: "s/sso", Path: "/", Timeout: soon}},
		},
		task: func(http.ResponseWriter, *http.Request) { t.Error("the task got a request") },
		prepare: func(t *testing.T, _ *Publisher, routes []*api.Route) {
			_, sso := task(t, "sso", func(w http.ResponseWriter, r *http.Request) {
				switch r.URL.Path {
				case "/hung":
					<-r.Context().Done()
				case "/closes":
					panic(http.ErrAbortHandler)
				case "/cut":
					w.Header().Set("Content-Length", "10")
				case "/large":
					http.Error(w, strings.Repeat("x", maxAuthBody), http.StatusForbidden)
				}
			})
			for _, r := range routes[:4] {
				r.AuthTargets = []*api.Target{sso}
			}
		},
		check: func(t *testing.T, v *visitor) {
			for path, want := range map[string]string{
				"/hung": "504", "/closes": "502", "/cut": "502", "/large": "502", "/url": "502",
				"/stopped": "503 the authentication service", "/unready": "503 the authentication service",
			} {
				if p := v.get(path, want); strings.Contains(p.text, "sso") || strings.Contains(p.text, "127.") {
					t.Errorf("%s tells the client too much: %s", path, p.text)
				}
			}
		},
	})
}

func TestForwardAuthThatLeadsToItself(t *testing.T) {
	p, at := start(t), free(t)
	auth := &api.ForwardAuth{Url: "http://" + at + "/check", Timeout: durationpb.New(time.Minute)}
	dialable(t, p, ruled(at, api.ProtocolHTTP, &api.Rule{Host: "127.0.0.1", Path: "/", ForwardAuth: auth}))
	got := talk(t, at, "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n")
	if !strings.HasPrefix(got, "HTTP/1.1 508") || !strings.Contains(got, "leads back to the route") {
		t.Error(got)
	}
}

// A check goes through the relay to another node, and keeps its task draining. An upgrade follows it unharmed.
func TestForwardAuthOfAnUpgradeOnAnotherNode(t *testing.T) {
	asked, answer := make(chan string), make(chan struct{})
	server, sso := task(t, "sso", func(w http.ResponseWriter, r *http.Request) {
		asked <- r.Header.Get("Upgrade")
		<-answer
		w.Header().Set("Remote-User", "ann")
	})
	sso.Node, sso.Address = "n2", ""
	_, chat := task(t, "chat", func(w http.ResponseWriter, r *http.Request) {
		c, rw, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		fmt.Fprint(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		line, _ := rw.ReadString('\n')
		fmt.Fprint(c, r.Header.Get("Remote-User"), " says ", line)
	})
	p, at := start(t), free(t)
	p.Dial = func(context.Context, *api.Target) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}
	rule := &api.Rule{Host: "shop.test", Path: "/", ForwardAuth: authBy("/", "Remote-User")}
	route := ruled(at, api.ProtocolHTTP, rule, chat)
	route.AuthTargets = []*api.Target{sso}
	dialable(t, p, route)
	c, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprint(c, "GET / HTTP/1.1\r\nHost: shop.test\r\nConnection: Upgrade, Remote-User\r\nUpgrade: websocket\r\n\r\n")
	if upgrade := <-asked; upgrade != "" {
		t.Errorf("the authentication service was asked to upgrade to %s", upgrade)
	}
	p.Publish([]*api.Route{ruled(at, api.ProtocolHTTP, rule, chat)})
	draining := map[string]bool{sso.TaskId: true}
	if n := p.InFlight(draining)[sso.TaskId]; n != 1 {
		t.Errorf("%d checks are in flight", n)
	}
	close(answer)
	in := bufio.NewReader(c)
	if a, err := http.ReadResponse(in, nil); err != nil || a.StatusCode != http.StatusSwitchingProtocols {
		t.Fatal(a, err)
	}
	fmt.Fprint(c, "hello\n")
	if line, err := in.ReadString('\n'); line != "ann says hello\n" || len(p.InFlight(draining)) > 0 {
		t.Errorf("got %q, %v, with %v in flight", line, err, p.InFlight(draining))
	}
}
