package rules

import (
	"encoding/hex"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/testneed"
	"orch/internal/testseed"
)

var (
	escapes    = regexp.MustCompile(`%[0-9a-fA-F]{2}`)
	parameters = regexp.MustCompile(`;[^/]*`)
	authority  = regexp.MustCompile(`^/[/\\]+[^/\\]*`)
	endings    = regexp.MustCompile(`([^/. ])[. ]+(/|$)`)
)

// steps are what servers do to a path before they route it. A model of a server is any sequence of them: Tomcat, for
// example, removes parameters, decodes and cleans (CoyoteAdapter.postParseRequest), and the empty one reads it as sent.
var steps = []func(string) string{
	unescape, unescape,
	path.Clean,
	removeDots,
	func(p string) string { return parameters.ReplaceAllString(p, "") },
	func(p string) string { return strings.ReplaceAll(p, `\`, "/") },
	strings.ToLower,
	func(p string) string { return "/" + strings.TrimPrefix(authority.ReplaceAllString(p, ""), "/") }, // RFC 3986, 4.2
	func(p string) string { return endings.ReplaceAllString(p, "$1$2") },
	func(p string) string { return p[:strings.IndexAny(p+"#", "?#\x00")] },
}

func unescape(p string) string {
	return escapes.ReplaceAllStringFunc(p, func(e string) string {
		b, _ := hex.DecodeString(e[1:])
		return string(b)
	})
}

// removeDots keeps empty segments, unlike path.Clean (RFC 3986, section 5.2.4).
func removeDots(p string) string {
	var kept []string
	for _, s := range strings.Split(p, "/")[1:] {
		if s == ".." {
			kept = kept[:max(0, len(kept)-1)]
		} else if s != "." {
			kept = append(kept, s)
		}
	}
	return "/" + strings.Join(kept, "/")
}

func somePath(r *rand.Rand) (p string) {
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	for i := range 1 + r.IntN(5) {
		slash := pick("/", "/", "/", "/", "/", "/", "//", `\`, "%2f", "%5C", "%252F")
		if i == 0 && slash[0] != '/' {
			slash = "/" + slash
		}
		p += slash + pick("app", "app", "app", "admin", "admin", "admin", "open", "open", "x", "ADMIN", "%61dmin",
			"%2561pp", "%6fpen", "appadmin", "app..", "..", "..", ".", "%2e%2E", ".%252e", "%zz") +
			pick("", "", "", "", "", "", "", "", "", "", ";", ";a=b", "%3bx", ".", "%20", "#", "%3f", "%00", ".php")
	}
	return p
}

// No model of a server reads a path that gets past an open rule as one of a guarded rule.
func TestNoReadingGetsPastAGuard(t *testing.T) {
	testneed.Time(t)
	guards := []*api.Rule{
		{Users: []string{"ann:x"}}, {Allow: []string{"10.0.0.0/8"}}, {Certified: true}, {MaxBody: 1},
		{ForwardAuth: &api.ForwardAuth{Service: "sso"}}, {RateLimit: &api.RateLimit{Requests: 1}},
		{Maintenance: &api.Maintenance{}},
	}
	passed, refused := 0, 0
	r := testseed.Rand(t)
	for n := range 1000 {
		var all []*api.Rule // those that win come first
		isGuarded := map[*api.Rule]bool{}
		for _, host := range []string{"a.test", "*.test"} {
			for _, p := range []string{"/app/admin/open", "/admin/open", "/app/admin", "/admin", "/app", "/"} {
				if r.IntN(2) == 0 || host[0] == '*' && r.IntN(2) == 0 {
					continue
				}
				rule := &api.Rule{}
				if r.IntN(3) == 0 {
					rule = proto.CloneOf(guards[r.IntN(len(guards))])
					isGuarded[rule] = true
				}
				rule.Host, rule.Path, rule.StripPath, rule.Prefix = host, p, r.IntN(3) == 0, p != "/" && r.IntN(4) == 0
				all = append(all, rule)
			}
		}
		var routes []*api.Route
		for _, rule := range all {
			routes = append(routes, &api.Route{Rule: rule, Service: []string{"a", "b"}[r.IntN(2)]})
		}
		table := New(routes)
		for range 40 {
			sent := somePath(r)
			chosen, ambiguous := table.Choose([]byte("a.test"), []byte(sent))
			if ambiguous {
				refused++
				continue
			}
			base, got := "", sent
			if chosen != nil {
				stripped, ok := chosen.Strip([]byte(sent))
				if !ok || isGuarded[chosen.Rule] {
					continue
				}
				if got = string(stripped); chosen.StripPath {
					base = chosen.path
				}
			}
			passed++
			for range 8 {
				read := got
				for range r.IntN(6) {
					read = steps[r.IntN(len(steps))](read)
				}
				read = base + read
				for _, o := range all {
					if o.Path != "/" && !strings.HasPrefix(read+"/", o.Path+"/") &&
						!(o.Prefix && strings.HasPrefix(read, o.Path)) {
						continue
					}
					isApplied := func(s *Rule) bool { return s.Rule == o && s.Service == chosen.Service }
					if isGuarded[o] && (chosen == nil || !slices.ContainsFunc(chosen.stricter, isApplied)) {
						t.Fatalf("case %d: %s may be read as %s, which %v guards; rules: %v", n, sent, read, o, all)
					}
					break
				}
			}
		}
	}
	if passed < 4000 || refused < 4000 { // refusing everything would pass, too
		t.Errorf("%d paths passed, and %d were refused", passed, refused)
	}
}

func TestAmbiguousPaths(t *testing.T) {
	users := []string{"ann:x"}
	table := tableOf([]*api.Rule{
		{Host: "a.test", Path: "/"}, {Host: "a.test", Path: "/admin", Users: users},
		{Host: "a.test", Path: "/admin/open"}, {Host: "a.test", Path: "/admin/café"},
		{Host: "a.test", Path: "/admin/same", Users: users},
		{Host: "one.test", Path: "/", Users: users}, {Host: "part.test", Path: "/public"},
		{Host: "sso.test", Path: "/", ForwardAuth: &api.ForwardAuth{Service: "sso"}},
		{Host: "*.strip", Path: "/app", Prefix: true, StripPath: true}, {Host: "a.strip", Path: "/app", Users: users},
		{Host: "b.strip", Path: "/app/admin", Users: users},
	})
	for request, want := range map[string]bool{
		"a.test /admin/x/..%2f..%2fy": true, "a.test /ADMIN": true, "a.test /admin;x": true, "a.test //x/admin": true,
		"a.test /admin/%6fpen": true, "a.test /x;%2fy/..;/admin": true, "a.test /%2561dmin": true,
		"part.test /private/..%2fpublic": true, // the task would serve a path that has no route
		"sso.test /admin/..%2fopen":      true, "sso.test /a%2Fb;c": false,

		"a.test /.//x/admin": true, "a.test /%2e/./;a/x/admin": true, "a.test /./x/admin": false,
		"b.strip /app.//x/admin": true, "b.strip /app;/x/admin": true, "b.strip /appx/admin": false,
		"a.strip /appx": true, "a.strip /app/x": false, "b.strip /appx": false,
		"a.test /admin/open/%2e%2e.": true, "a.test /admin/open/...": false,

		"a.test /": false, "a.test /x/admin": false, "a.test /administrator": false, "a.test /x?/../admin": false,
		"a.test /p/group%2Fadmin": false, "a.test /x/admin;jsessionid=1": false, "a.test /a/../b": false,
		"a.test /admin/a%2Fb;c": false, "a.test /admin/open/a%2Fb;c//d": false, "a.test /admin/caf%C3%A9/x": false,
		"a.test /admin/%73ame": false, "a.test /x/https://y/admin": false, "a.test /100%": false,
		"one.test /a/..%2f;b": false, "part.test /public/a%2Fb;c": false, "part.test //public/a...b": false,
	} {
		host, target, _ := strings.Cut(request, " ")
		if _, got := table.Choose([]byte(host), []byte(target)); got != want {
			t.Errorf("%s: ambiguous is %t", request, got)
		}
	}
	for _, target := range []string{"/", "/shop/Item.html?a=%20", "/admin/users", "/admin/open/x", "/a;b"} {
		host, target := []byte("a.test"), []byte(target)
		if n := testing.AllocsPerRun(10, func() { table.Choose(host, target) }); n > 0 {
			t.Errorf("%s takes %v allocations", target, n)
		}
	}
}
