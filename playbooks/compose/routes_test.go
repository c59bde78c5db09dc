package compose_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"orch/engine/api"
	"orch/internal/testseed"
	"orch/playbooks/compose"
	"orch/playbooks/compose/project"
	"orch/playbooks/eval"
)

// visit is a request to a generated project.
type visit struct {
	tls              bool
	host, path       string
	client, user, by string // by is the method
	isFlood          bool   // the client exceeds the rate limit
}

// modelRouter is a router of the model of Traefik, which follows pkg/server/aggregator.go and pkg/muxer/http.
type modelRouter struct {
	service, rule        string
	matches              func(visit) bool
	entries, middlewares []string
	tls                  bool
	priority             int
}

type modelEntry struct {
	name                   string
	public, tls, redirects bool
	middlewares            []string
}

type modelMiddleware struct {
	label   string
	accepts func(visit) bool
}

var modelMiddlewares = map[string]modelMiddleware{
	"ann":   {"basicauth.users=ann:{SHA}a", func(v visit) bool { return v.user == "ann" }},
	"bob":   {"basicAuth.users=bob:{SHA}b", func(v visit) bool { return v.user == "bob" }},
	"staff": {"basicauth.users=ann:{SHA}a,bob:{SHA}b", func(v visit) bool { return v.user != "" }},
	"lan":   {"ipallowlist.sourcerange=10.0.0.0/8", func(v visit) bool { return v.client != "192.0.2.1" }},
	"desk":  {"IPWhiteList.sourceRange=10.1.0.0/16,192.0.2.1", func(v visit) bool { return v.client != "10.2.0.1" }},
	"both":  {"chain.middlewares=lan,ann", func(v visit) bool { return v.client != "192.0.2.1" && v.user == "ann" }},
	"sso":   {"forwardauth.address=http://sso", func(visit) bool { return false }},
	"gate":  {"forwardauth.address=http://gate:9091/", func(v visit) bool { return isAdmitted("/", v) }},
	"boss":  {"forwardAuth.address=http://gate:9091/boss", func(v visit) bool { return isAdmitted("/boss", v) }},
	"slow":  {"ratelimit.average=5", func(v visit) bool { return !v.isFlood }},
	"guest": {"headers.customrequestheaders.Cookie=", func(visit) bool { return true }},
	"loop":  {"chain.middlewares=loop", func(visit) bool { return false }},
	"https": {"redirectscheme.scheme=https", func(v visit) bool { return v.tls }},
	"zip":   {"compress=true", func(visit) bool { return true }},
}

// isAdmitted is the authentication service, which knows users by their cookies.
func isAdmitted(path string, v visit) bool { return v.user == "ann" || v.user == "bob" && path == "/" }

// passes reports whether a list of middlewares accepts a request. Each gets it as the ones before have changed it.
func passes(middlewares []string, v visit) bool {
	withCookie := v
	for _, name := range middlewares {
		seen := v
		switch name {
		case "guest":
			withCookie.user = ""
		case "gate", "boss":
			seen = withCookie
		}
		if !modelMiddlewares[name].accepts(seen) {
			return false
		}
	}
	return true
}

func oneOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

func someMiddlewares(r *rand.Rand, most int) (names []string) {
	for range r.IntN(most + 1) {
		names = append(names, oneOf(r, "ann", "bob", "staff", "lan", "desk", "both", "sso", "loop", "https", "zip",
			"gate", "boss", "slow", "guest"))
	}
	return names
}

func someRouter(r *rand.Rand, service string) modelRouter {
	type condition struct {
		rule    string
		matches func(visit) bool
	}
	prefix := func(p string) condition {
		return condition{" && PathPrefix(`" + p + "`)", func(v visit) bool { return strings.HasPrefix(v.path, p) }}
	}
	always := condition{"", func(visit) bool { return true }}
	a := condition{"Host(`a.test`)", func(v visit) bool { return v.host == "a.test" }}
	host := oneOf(r, a, a, a, condition{"(Host(`A.test`) || Host(`b.test`))", always.matches},
		condition{"HostRegexp(`^.+$`)", always.matches})
	path := oneOf(r, always, always, always, prefix("/"), prefix("/x"), prefix("/x/y"),
		condition{" && Path(`/x`)", func(v visit) bool { return v.path == "/x" }},
		condition{" && (Path(`/x`) || PathPrefix(`/x/`))", func(v visit) bool {
			return strings.HasPrefix(v.path+"/", "/x/")
		}},
		condition{" && !PathPrefix(`/x`)", func(v visit) bool { return !strings.HasPrefix(v.path, "/x") }})
	more := oneOf(r, always, always, always, always, always,
		condition{" && Method(`POST`)", func(v visit) bool { return v.by == "POST" }},
		condition{" && ClientIP(`10.1.0.0/16`)", func(v visit) bool { return v.client == "10.1.0.1" }})
	return modelRouter{
		service: service, rule: host.rule + path.rule + more.rule, middlewares: someMiddlewares(r, 2),
		matches: func(v visit) bool { return host.matches(v) && path.matches(v) && more.matches(v) },
		entries: oneOf(r, nil, nil, []string{"e0"}, []string{"e1"}, []string{"e2"}, []string{"e0", "e1"}),
		tls:     r.IntN(3) == 0, priority: oneOf(r, 0, 0, 0, 1+r.IntN(99)),
	}
}

// someProject returns a Compose file, and the entry points and routers that its Traefik has.
func someProject(r *rand.Rand) (file string, entries []modelEntry, routers []modelRouter) {
	exposed := r.IntN(2) == 0
	flags := []string{fmt.Sprint("--providers.docker.exposedbydefault=", exposed)}
	var ports []string
	for i := range 3 {
		e := modelEntry{name: fmt.Sprint("e", i), tls: i == 1 && r.IntN(4) > 0, redirects: i == 0 && r.IntN(4) == 0}
		flag := "--entrypoints." + e.name
		flags = append(flags, fmt.Sprintf("%s.address=:8%d", flag, i), fmt.Sprint(flag, ".http.tls=", e.tls))
		if e.redirects {
			flags = append(flags, flag+".http.redirections.entrypoint.to=e1")
		}
		e.middlewares = someMiddlewares(r, r.IntN(2))
		for _, name := range e.middlewares {
			flags = append(flags, flag+".http.middlewares="+name+"@docker")
		}
		if ip := oneOf(r, "", "", "", "0.0.0.0:", "127.0.0.1:", "none"); ip != "none" {
			ports, e.public = append(ports, fmt.Sprintf("%s8%d:8%[2]d", ip, i)), ip != "127.0.0.1:"
		}
		entries = append(entries, e)
	}
	list := func(all []string) string { return strings.ReplaceAll(fmt.Sprintf("%q", all), `" "`, `", "`) }
	labels := []string{"traefik.enable=true"}
	for name, m := range modelMiddlewares {
		labels = append(labels, "traefik.http.middlewares."+name+"."+m.label)
	}
	slices.Sort(labels)
	file = fmt.Sprintf("services:\n  edge:\n    image: traefik:v3\n    command: %s\n    ports: %s\n    labels: %s\n",
		list(flags), list(ports), list(labels))
	for _, service := range []string{"one", "two"} {
		enable := oneOf(r, "true", "true", "true", "", "false")
		labels = nil
		if enable != "" {
			labels = []string{"traefik.enable=" + enable}
		}
		for i := range 1 + r.IntN(2) {
			m, key := someRouter(r, service), fmt.Sprint("traefik.http.routers.", service, i)
			labels = append(labels, key+".rule="+m.rule, fmt.Sprint(key, ".TLS=", m.tls),
				key+".entryPoints="+strings.Join(m.entries, ","), fmt.Sprint(key, ".priority=", m.priority),
				key+".middlewares="+strings.Join(m.middlewares, ","))
			if enable == "true" || enable == "" && exposed {
				m.priority = cmp.Or(m.priority, len(m.rule))
				routers = append(routers, m)
			}
		}
		file += fmt.Sprintf("  %s:\n    image: app\n    expose: [80]\n    labels: %s\n", service, list(labels))
	}
	return file + "  gate:\n    image: gate\n", entries, routers
}

// isServedByTraefik reports whether Traefik lets a request from outside pass, which a route gives to a service.
func isServedByTraefik(entries []modelEntry, routers []modelRouter, v visit, service string) bool {
	for _, e := range entries {
		if !e.public || e.redirects && !v.tls {
			continue
		}
		matching := slices.DeleteFunc(slices.Clone(routers), func(r modelRouter) bool {
			return r.entries != nil && !slices.Contains(r.entries, e.name) || (r.tls || e.tls) != v.tls ||
				!r.matches(v) ||
				// PathPrefix(`/x`) takes /x.php to another service, where no route leads it.
				v.path == "/x.php" && r.service != service && strings.Contains(r.rule, " PathPrefix(`/x`)")
		})
		for _, r := range matching {
			if !slices.ContainsFunc(matching, func(o modelRouter) bool { return o.priority > r.priority }) &&
				passes(slices.Concat(e.middlewares, r.middlewares), v) {
				return true
			}
		}
	}
	return false
}

// servedByRoutes returns the service that gets a request, or "".
func servedByRoutes(stack *api.StackSpec, secrets []compose.Secret, v visit) (service string) {
	var found *api.RouteSpec
	for _, s := range stack.Services {
		for _, r := range s.Routes {
			isInPrefix := (r.Path == "/" || r.Prefix) && strings.HasPrefix(v.path, r.Path)
			if r.Host == v.host && (isInPrefix || strings.HasPrefix(v.path+"/", r.Path+"/")) &&
				(!v.tls || r.Tls != api.TLSOff) && len(r.Path) > len(found.GetPath()) {
				found, service = r, s.Name
			}
		}
	}
	if found == nil || !v.tls && !found.Plain {
		return ""
	}
	allowed := len(found.Allow) == 0 || slices.ContainsFunc(found.Allow, func(network string) bool {
		p, err := netip.ParsePrefix(network)
		return network == v.client || err == nil && p.Contains(netip.MustParseAddr(v.client))
	})
	known := found.Auth == "" || v.user != "" && slices.ContainsFunc(secrets, func(s compose.Secret) bool {
		return s.Name == found.Auth && strings.Contains(s.Value, v.user+":")
	})
	if !allowed || !known || found.RateLimit != nil && v.isFlood ||
		found.ForwardAuth != nil && !isAdmitted(found.ForwardAuth.Path, v) {
		return ""
	}
	return service
}

// TestRoutesAreNoMoreOpenThanTraefik sends the same requests to a model of Traefik and to the imported routes.
func TestRoutesAreNoMoreOpenThanTraefik(t *testing.T) {
	var visits []visit
	for _, host := range []string{"a.test", "b.test"} {
		for _, path := range []string{"/", "/x", "/x.php", "/x/z", "/x/y", "/x/y/z"} {
			for _, client := range []string{"10.1.0.1", "10.2.0.1", "192.0.2.1"} {
				for i := range 18 {
					user, by := []string{"", "ann", "bob"}[i%3], []string{"GET", "POST", "GET"}[i/6]
					visits = append(visits, visit{i%2 == 0, host, path, client, user, by, i >= 12})
				}
			}
		}
	}
	const projects = 300
	path, served, withLogin := filepath.Join(t.TempDir(), "compose.yml"), 0, 0
	carried := map[string]int{}
	random := testseed.Rand(t)
	for n := range projects {
		file, entries, routers := someProject(random)
		if err := os.WriteFile(path, []byte(strings.ReplaceAll(file, "$", "$$")), 0o644); err != nil {
			t.Fatal(err)
		}
		p, err := project.Read(t.Context(), project.Options{Files: []string{path}})
		if err != nil {
			t.Fatalf("case %d: %v\n%s", n, err, file)
		}
		made, err := compose.Import(p, compose.Options{Name: "shop"})
		if err != nil {
			t.Fatalf("case %d: %v\n%s", n, err, file)
		}
		result, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(made)})
		if err != nil {
			t.Fatalf("case %d: %v\n%s", n, err, made.Text)
		}
		for _, option := range []string{"forward_auth =", "rate_limit =", "compress ="} {
			carried[option] += min(1, strings.Count(string(made.Text), option))
		}
		var isServed, isLoginServed bool
		for _, v := range visits {
			service := servedByRoutes(result.Spec, made.Secrets, v)
			if service == "" {
				continue
			}
			if !isServedByTraefik(entries, routers, v, service) {
				t.Fatalf("case %d: %s gets %+v, which Traefik rejects\n%s\n%s", n, service, v, file, made.Text)
			}
			v.user = ""
			isServed, isLoginServed = true, isLoginServed || servedByRoutes(result.Spec, made.Secrets, v) == ""
		}
		if isServed {
			served++
		}
		if isLoginServed {
			withLogin++
		}
	}
	for option, n := range carried {
		if n < projects/60 {
			t.Errorf("only %d projects have a route with %s", n, option)
		}
	}
	if served < projects/4 || withLogin < projects/20 { // refusing everything would pass, too
		t.Errorf("of %d projects, only %d serve requests, and %d with a password", projects, served, withLogin)
	}
}

// An open router beside a protected PathPrefix keeps its route, and gets no path that starts with that prefix.
func TestOpenRouterBesideProtectedPrefix(t *testing.T) {
	path := filepath.Join(t.TempDir(), "compose.yml")
	file := strings.ReplaceAll(`services:
  web:
    image: app
    expose: [80]
    labels:
      - traefik.http.middlewares.ann.basicauth.users=ann:{SHA}qUqP5cyxm6YcTAhz05Hph5gvu9M=
      - traefik.http.routers.open.rule=Host('a.test')
      - traefik.http.routers.docs.rule=Host('a.test') && PathPrefix('/docs')
      - traefik.http.routers.admin.rule=Host('a.test') && PathPrefix('/admin')
      - traefik.http.routers.admin.middlewares=ann
`, "'", "`")
	if err := os.WriteFile(path, []byte(file), 0o644); err != nil {
		t.Fatal(err)
	}
	p, err := project.Read(t.Context(), project.Options{Files: []string{path}})
	if err != nil {
		t.Fatal(err)
	}
	made, err := compose.Import(p, compose.Options{Name: "shop"})
	if err != nil {
		t.Fatal(err)
	}
	result, err := eval.Eval(t.Context(), eval.Options{Bundle: bundle(made)})
	if err != nil {
		t.Fatal(err)
	}
	for v, want := range map[visit]string{
		{path: "/"}: "web", {path: "/admin"}: "", {path: "/admin.php"}: "", {path: "/admin.php", user: "ann"}: "web",
	} {
		v.host = "a.test"
		if got := servedByRoutes(result.Spec, made.Secrets, v); got != want {
			t.Errorf("%+v goes to %q, want %q\n%s", v, got, want, made.Text)
		}
	}
	if !strings.Contains(string(made.Text), `path = "/docs"`) {
		t.Errorf("the route without a guard has changed:\n%s", made.Text)
	}
}
