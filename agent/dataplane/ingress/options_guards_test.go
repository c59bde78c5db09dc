package ingress

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

func trustLoopback(_ *testing.T, p *Publisher, _ []*api.Route) { p.Trust([]string{"127.0.0.1"}) }

// reportsForged responds with the names of the request's headers and trailers that have the value "forged".
func reportsForged(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	var names []string
	for _, fields := range []http.Header{r.Header, r.Trailer} {
		for name, values := range fields {
			if strings.Contains(fmt.Sprint(values), "forged") {
				names = append(names, name)
			}
		}
	}
	fmt.Fprint(w, names)
}

func TestGuards(t *testing.T) {
	runOptions(t, option{
		name:  "other spellings of a protected path",
		rules: []*api.Rule{{}, {Path: "/admin", Users: []string{ann}}},
		check: func(t *testing.T, v *visitor) {
			for _, target := range []string{"/admin/x/..%2f..%2fy", `/admin/x\..\..`} {
				v.get(target, "400")
			}
			for _, target := range []string{"/%61dmin", "/Admin", "/admin;x"} {
				v.get(target, "401")
				v.get(target, "200 task "+target, asAnn)
			}
			v.get("/a%2Fb;c", "200 task /a%2Fb;c")
			v.get("/admin/a%2Fb;c", "200 task /admin/a%2Fb;c", asAnn)
		},
	}, option{
		name: "both rules apply",
		rules: []*api.Rule{{Users: []string{ann}, Headers: map[string]string{"X-A": "site", "X-B": "site"}}, {
			Path: "/login", RateLimit: &api.RateLimit{Requests: 1, Burst: 4, Per: durationpb.New(time.Hour)},
			MaxBody: 3, Headers: map[string]string{"X-A": "login"}, RequestHeaders: map[string]string{"X-User": ""},
		}},
		task: reportsForged,
		check: func(t *testing.T, v *visitor) {
			v.get("/login", "200")
			v.get("/Login", "401")
			p := v.get("/login;jsessionid=1", "200 []", asAnn, "X-User: forged")
			p.hasHeader(t, "X-A", "login")
			p.hasHeader(t, "X-B", "site")
			v.expect(v.request("POST", "/Login", io.MultiReader(strings.NewReader("no length")), asAnn), "413")
			v.get("/LOGIN", "429", asAnn)
			v.get("/", "200", asAnn)
		},
	}, option{
		name: "the stricter rule can't apply",
		rules: []*api.Rule{
			{}, {Path: "/other", MaxBody: 1}, {Path: "/sso", ForwardAuth: authBy("/")},
			{Path: "/strip", MaxBody: 1, StripPath: true},
		},
		prepare: func(_ *testing.T, _ *Publisher, routes []*api.Route) { routes[1].Service = "s/other" },
		check: func(t *testing.T, v *visitor) {
			for _, target := range []string{"/Other", "/Sso", "/Strip"} {
				v.get(target, "400")
			}
		},
	}, option{
		name:  "strip_path",
		rules: []*api.Rule{{Path: "/app", StripPath: true}, {Path: "/app/admin", Users: []string{ann}}},
		task: func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, r.RequestURI, " ", r.Header["X-Forwarded-Prefix"])
		},
		check: func(t *testing.T, v *visitor) {
			v.get("/app/a%2Fb?c", "200 /a%2Fb?c [/app]", "X-Forwarded-Prefix: /forged")
			v.get("/app/../app/x", "400")
			v.get("/app//host/admin", "400")
			v.get("/app/admin", "200 /app/admin []", asAnn, "X-Forwarded-Prefix: /forged")
		},
	}, option{
		name:    "allow behind a proxy",
		rules:   []*api.Rule{{Allow: []string{"127.0.0.0/8", "192.0.2.1"}}},
		prepare: trustLoopback,
		task: func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, r.Header["X-Forwarded-For"], r.Header["X-Forwarded-Proto"])
		},
		check: func(t *testing.T, v *visitor) {
			v.get("/", "200 [127.0.0.1]")
			v.get("/", "200 [192.0.2.1] [http]", "X-Forwarded-For: 203.0.113.9", "X-Forwarded-For: 192.0.2.1:5",
				"X-Forwarded-Proto: https", "X-Forwarded-Proto: http")
			for _, client := range []string{"203.0.113.9:51234", "[2001:db8::9]:51234", "unknown"} {
				v.get("/", "403", "X-Forwarded-For: 192.0.2.1", "X-Forwarded-For: "+client)
			}
		},
	}, option{
		name:  "forwarding headers of a client",
		rules: []*api.Rule{{}, {Host: "other.test"}},
		task:  reportsForged,
		check: sendsClaims,
	}, option{
		name:    "forwarding headers on a published port",
		rules:   []*api.Rule{{}},
		prepare: func(_ *testing.T, _ *Publisher, routes []*api.Route) { routes[0].Rule = nil },
		task:    reportsForged,
		check:   sendsClaims,
	}, option{
		name:    "forwarding headers of a trusted proxy",
		rules:   []*api.Rule{{}},
		prepare: trustLoopback,
		task:    reportsForged,
		check: func(t *testing.T, v *visitor) {
			v.get("/", "200 [X-Forwarded-Port]", "X-Forwarded-Port: forged", "X_Real_IP: forged")
			v.get("/", "200 [Cf-Connecting-Ip]", "CF-Connecting-IP: forged", "X_Forwarded_Port: forged")
		},
	})
}

func sendsClaims(_ *testing.T, v *visitor) {
	headers := []string{"X-Other: forged"}
	for name := range strings.FieldsSeq(`X-Real-IP X-Forwarded-Host X-Forwarded-Port X-Forwarded-Prefix X-Forwarded-Ssl
		X-Forwarded-Scheme X-Forwarded-Uri X-Forwarded-User X-Forwarded-Tls-Client-Cert-Info Forwarded True-Client-IP
		CF-Connecting-IP Client-IP X-Original-URL X-Rewrite-URL X-Envoy-External-Address Front-End-Https Proxy`) {
		for _, dash := range []string{"-", "_", "."} {
			headers = append(headers, strings.ReplaceAll(name, "-", dash)+": forged")
		}
	}
	v.get("/", "200 [X-Other]", headers...)
}

// slowly is a body that takes a while before its end.
type slowly time.Duration

func (s slowly) Read([]byte) (int, error) {
	<-time.After(time.Duration(s))
	return 0, io.EOF
}

// A route's timeout is the task's time, not the client's, and replaces the port's limit in both directions.
func TestRouteTimeout(t *testing.T) {
	const short = 200 * time.Millisecond
	upload := func(v *visitor, target string, pause time.Duration) *http.Request {
		return v.request("POST", target, io.MultiReader(strings.NewReader("body"), slowly(pause)))
	}
	task := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch r.URL.Path {
		case "/never":
			<-r.Context().Done()
		case "/slow":
			_, _ = slowly(short).Read(nil)
		}
	}
	// On a busy machine, the task itself may exceed a short timeout. If the client's time counted, all would expire.
	growing := []*api.Rule{
		{Path: "/short", Timeout: durationpb.New(short)},
		{Path: "/longer", Timeout: durationpb.New(time.Second)},
		{Path: "/longest", Timeout: durationpb.New(10 * time.Second)},
	}
	for _, row := range []option{{
		name:  "a slow client",
		rules: growing,
		check: func(t *testing.T, v *visitor) {
			var status int
			for _, rule := range growing {
				status = v.send(upload(v, rule.Path, 2*rule.Timeout.AsDuration())).StatusCode
				if status != http.StatusGatewayTimeout {
					break
				}
			}
			if status != http.StatusOK {
				t.Errorf("got status %d, want 200", status)
			}
		},
	}, {
		name:  "a silent task",
		rules: []*api.Rule{{Timeout: durationpb.New(time.Millisecond)}},
		check: func(t *testing.T, v *visitor) {
			v.Timeout = time.Minute
			v.get("/never", "504")
			v.expect(upload(v, "/never", 20*time.Millisecond), "504")
		},
	}, {
		name:    "more time than the port allows",
		rules:   []*api.Rule{{Timeout: durationpb.New(time.Hour)}},
		prepare: func(_ *testing.T, p *Publisher, _ []*api.Route) { p.Limits.Silence = short / 10 },
		check:   func(t *testing.T, v *visitor) { v.expect(upload(v, "/slow", 0), "200") },
	}} {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			row.task = task
			runOptions(t, row)
		})
	}
}

// Some servers merge trailers into the header, and CGI can't tell Remote_User from Remote-User.
func TestFieldsThatOnlyTheRouteSets(t *testing.T) {
	sends := func(names ...string) func(*testing.T, *visitor) {
		return func(_ *testing.T, v *visitor) {
			forged := http.Header{"Sum": {"forged"}}
			for _, name := range names {
				forged[name] = []string{"forged"}
			}
			r := v.request(http.MethodGet, "/", nil)
			r.Header = forged
			v.expect(r, "200 [Sum]")
			r = v.request(http.MethodPost, "/", io.MultiReader(strings.NewReader("of unknown length")))
			r.Trailer = forged
			v.expect(r, "200 [Sum]")
		}
	}
	runOptions(t, option{
		name:  "forwarding headers",
		rules: []*api.Rule{{}},
		task:  reportsForged,
		check: sends("X-Forwarded-For", "X-Real-Ip", "X_real_ip", "Client-Cert"),
	}, option{
		name:    "on a published port",
		rules:   []*api.Rule{{}},
		prepare: func(_ *testing.T, _ *Publisher, routes []*api.Route) { routes[0].Rule = nil },
		task:    reportsForged,
		check:   sends("X-Forwarded-For", "X-Real-Ip"),
	}, option{
		name:  "request_headers",
		rules: []*api.Rule{{RequestHeaders: map[string]string{"Remote-User": "", "X-Tenant": "a"}}},
		task:  reportsForged,
		check: sends("Remote-User", "Remote_user", "X-Tenant", "X.tenant"),
	}, option{
		name:    "copy_headers",
		rules:   []*api.Rule{{ForwardAuth: authBy("/", "Remote-User")}},
		prepare: checkedBy(func(http.ResponseWriter, *http.Request) {}),
		task:    reportsForged,
		check:   sends("Remote-User", "Remote_user"),
	}, option{
		name:  "a rule for Content_Length keeps Content-Length",
		rules: []*api.Rule{{RequestHeaders: map[string]string{"Content_Length": ""}}},
		check: func(_ *testing.T, v *visitor) {
			v.expect(v.request(http.MethodPost, "/", strings.NewReader("body")), "200 task / 4")
		},
	})
}
