package eval

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"orch/engine/api"
)

func TestErrorsAreOnTheirLines(t *testing.T) {
	files, err := filepath.Glob("testdata/errors*.star")
	if err != nil || len(files) < 5 {
		t.Fatalf("only %v, %v", files, err)
	}
	for _, file := range files {
		t.Run(file, func(t *testing.T) { errorsOnLines(t, file) })
	}
}

func errorsOnLines(t *testing.T, file string) {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want := map[int]*regexp.Regexp{}
	for i, line := range strings.Split(string(text), "\n") {
		if _, pattern, ok := strings.Cut(line, " ### "); ok {
			want[i+1] = regexp.MustCompile(pattern)
		}
	}
	_, err = Eval(t.Context(), Options{Path: file})
	var e *Error
	if !errors.As(err, &e) {
		t.Fatalf("got %v", err)
	}
	for _, d := range e.Diagnostics {
		re := want[d.Line]
		if re == nil || !re.MatchString(d.Message+" "+d.Hint) {
			t.Errorf("unexpected: %s", d)
		}
		if strings.Contains(d.Message, "*") && strings.Contains(d.Message, "builtins.") {
			t.Errorf("Go's type names in %q", d.Message)
		}
		delete(want, d.Line)
	}
	for line, re := range want {
		t.Errorf("line %d: no error that matches %q", line, re)
	}
}

func evalText(t testing.TB, text string, params map[string]any) (*Result, error) {
	return Eval(t.Context(), Options{
		Bundle: bundleOf("x.star", map[string]string{"x.star": text}),
		Params: params,
		// Steps decide, however slow the machine: the race detector takes seconds
		// for the usual number.
		MaxSteps: 1_000_000, MaxTime: time.Minute,
	})
}

func TestWholePlaybookErrors(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"no stack":       {`service("a", image = "x")`, "declares no stack"},
		"two stacks":     {"stack('a')\nstack('b')", "exactly one stack; the first is at x.star:1:6"},
		"syntax":         {"x = (", "x.star:1:6"},
		"undefined":      {"servce('a')", `undefined: servce`},
		"fail":           {"def f():\n    fail('no', 3)\nf()", "x.star:2:9: no 3"},
		"while":          {"while True:\n    pass", "while"},
		"recursion":      {"def f():\n    f()\nf()", "f called recursively"},
		"clock":          {"time.now()", "no .now"},
		"steps":          {"def f():\n    for i in range(1000000000):\n        pass\nf()", "more than 1000000 steps"},
		"param computed": {"n = 'a'\nparam(n)", "x.star:2:7: param's name must be a literal"},
		"param aliased":  {"p = param\np('a')", "param can only be called"},
		"compose":        {"compose('a.yml')", "cannot read \"a.yml\": the bundle doesn't hold it"},
		"cycle by a job": {
			`a = service('a', image = 'x')
j = job('j', image = 'x', depends_on = [ready(a)])
stack('s', services = [a.with_(update = rollout(before = [j]))], jobs = [j])`,
			"wait for one another: a -> j -> a",
		},
		"loopback": {
			`n = network('n', subnet = '127.8.0.0/24')
stack('s', services = [service('a', image = 'x', networks = [n])])`,
			"127.0.0.0/8 (loopback)",
		},
		"mesh's addresses": {
			`n = network('n', subnet = '10.192.7.0/24')
stack('s', services = [service('a', image = 'x', networks = [n])])`,
			"the cluster's own mesh",
		},
		"cycle": {
			`a = service('a', image = 'x')
b = service('b', image = 'x', depends_on = [ready(a)])
a2 = a.with_(depends_on = [ready(b)])
stack('s', services = [a2, b])`,
			"wait for one another",
		},
		"cycle by near": {
			`a = service('a', image = 'x')
b = service('b', image = 'x', near = a)
stack('s', services = [a.with_(depends_on = [ready(b)]), b])`,
			"wait for one another",
		},
		"url in a sidecar": {
			`a = service('a', image = 'x')
b = service('b', image = 'x', sidecars = [sidecar('p', image = 'x', env = {'A': a.url(80)})])
stack('s', services = [b])`,
			`sidecar p: env["A"] uses the address of "a", which is not in the stack`,
		},
		"a sidecar without an image": {
			`stack('s', services = [service('b', image = 'x', sidecars = [sidecar('p', command = ['x'])])])`,
			`sidecar "p" needs an image, as its task runs in a container`,
		},
		"a sidecar without a command": {
			`stack('s', services = [service('b', command = ['x'], sidecars = [sidecar('p', image = 'x')])])`,
			`sidecar "p" needs a command, as its task is a process`,
		},
		"two sidecars": {
			`stack('s', services = [service('b', image = 'x', sidecars = [sidecar('p', image = 'x')] * 2)])`,
			`sidecar "p" is declared twice`,
		},
		"url elsewhere": {
			`a = service('a', image = 'x')
b = service('b', image = 'x', env = {'A': a.url(80)})
stack('s', services = [b])`,
			`uses the address of "a", which is not in the stack`,
		},
		"url of runtimes": {
			`a = service('a', image = 'x')
b = service('b', command = ['b'], env = {'A': a.url(80)})
stack('s', services = [a, b])`,
			`give "a" ports = [80]`,
		},
		"url in command": {
			`a = service('a', image = 'x')
b = service('b', image = 'x', command = [a.url(80)])`,
			"not in command",
		},
		"secret in a label": {
			"service('a', image = 'x', labels = {'P': 'is ' + secret('p', generate = 32).value})",
			"labels can't contain a secret's value",
		},
		"undeclared secret": {
			"stack('s', services = [service('a', image = 'x', env = {'P': '${orch:secret:p}'})])",
			`the value of secret "p", which no secret() declares`,
		},
		"same port": {
			"stack('s', services = [service(n, image = 'x', ports = [port(80, publish = 80)]) for n in ['a', 'b']])",
			"already publishes",
		},
		"two volumes": {
			`def web(n): return service(n, image = 'x', mounts = [mount(volume('v', driver = n), '/v')])
stack('s', services = [web('a'), web('b')])`,
			"declared differently",
		},
		"load":       {"load('x.star', 'y')", `write "./x.star"`},
		"load up":    {"load('../x.star', 'y')", "outside the root"},
		"no package": {"load('@a/x.star', 'y')", "@name//path"},
		"library":    {"load('@orch//none.star', 'y')", "doesn't hold it"},
		"too many":   {"for i in range(99):\n    port(0, name = str(i))\n    port(-i)", "too many errors"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := evalText(t, c.text, nil)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want %q", err, c.want)
			}
		})
	}
}

func TestErrorsShowLineCaretAndTrace(t *testing.T) {
	_, err := evalText(t, "def web(n):\n    return service(n, imag = 1)\n\nweb('a')\n", nil)
	want := `x.star:2:23: service has no parameter "imag"
        return service(n, imag = 1)
                          ^
    did you mean "image"?
    called from:
      x.star:4:4 in the playbook`
	if err == nil || err.Error() != want {
		t.Errorf("got\n%v\nwant\n%s", err, want)
	}
}

func TestParams(t *testing.T) {
	text := `n = param("n", default = 3, doc = "how many")
names = param("names", default = ["a"])
on = param("on", default = False)
must = param("must")
none = param("none", default = None)
level = param("level", default = "info", choices = ["info", "debug"])
ratio = param("ratio", default = 0.5)
stack("s", labels = {"all": "%d %s %s %s %s %s %s" % (n, names, on, must, none, level, ratio)})`
	r, err := evalText(t, text, map[string]any{"n": "7", "names": "x,y", "on": "true", "must": "m", "ratio": 1})
	if err != nil {
		t.Fatal(err)
	}
	if got := r.Spec.Labels["all"]; got != `7 ["x", "y"] True m None info 1.0` {
		t.Errorf("got %q", got)
	}
	again, err := Eval(t.Context(), Options{Bundle: r.Bundle, ParamsJSON: r.ParamsJSON})
	if err != nil || !proto.Equal(again.Spec, r.Spec) || again.ParamsJSON != r.ParamsJSON {
		t.Errorf("ParamsJSON %s doesn't stand for the params: %v", r.ParamsJSON, err)
	}
	for want, params := range map[string]map[string]any{
		`--set must=...`:       {},
		`did you mean "must"?`: {"mst": 1, "must": 2},
		`want an int, not "x"`: {"n": "x", "must": 2},
		`"warn" is not one of`: {"level": "warn", "must": 2},
		`no param "unlike"`:    {"unlike": "x", "must": 2},
		"want a bool, not 3":   {"on": 3, "must": 2},
	} {
		if _, err := evalText(t, text, params); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", params, err, want)
		}
	}
	dir := t.TempDir()
	write(t, dir, map[string]string{"x.star": text})
	list, err := Params(filepath.Join(dir, "x.star"), Program{})
	if err != nil || len(list) != 7 {
		t.Fatalf("got %v, %v", list, err)
	}
	n := Param{Name: "n", Type: "int", Default: "3", Doc: "how many", Line: 1}
	must := Param{Name: "must", Type: "string", Required: true, Line: 4}
	if list[0] != n || list[3] != must {
		t.Errorf("got %v %v", list[0], list[3])
	}
}

func TestValues(t *testing.T) {
	r, err := evalText(t, `
pw = secret("pw", generate = 32)
db = service("db", image = "db:1", ports = [1], secrets = [pw],
    env = {"PW_FILE": pw.path, "N": 3, "B": True, "GONE": None})
big = db.with_(name = "big", replicas = 5, secrets = None)
web = service("web", command = ["web"], ports = [port(80, publish = 8080)])
lone = volume("lone")
print(pw, db, db.name, db.image, db.replicas, big.replicas, db.url(1, scheme = "tcp"), db.host)
stack("s", services = [db, big, web], jobs = [job("j", image = "j")])
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	by := map[string]*api.ServiceSpec{}
	for _, s := range r.Spec.Services {
		by[s.Name] = s
	}
	if e := by["db"].Task.Env; len(e) != 3 || e["PW_FILE"] != "/run/secrets/pw" || e["N"] != "3" || e["B"] != "true" {
		t.Errorf("env is %v", e)
	}
	if by["big"].Replicas != 5 || len(by["big"].Task.Secrets) != 0 || by["big"].Task.Image != "db:1" ||
		len(by["db"].Task.Secrets) != 1 {
		t.Errorf("with_ gave %v of %v", by["big"], by["db"])
	}
	if w := by["web"]; w.Task.Runtime != "process" || w.Update.Order != "stop-first" ||
		w.Task.HostPorts[0].Port != 80 || by["db"].Update.Order != "start-first" {
		t.Errorf("web is %v", w)
	}
	if by["j"].Mode != "job" || by["j"].Job.Timeout.AsDuration().Hours() != 1 || len(r.Spec.Networks) != 1 ||
		r.Spec.Networks[0].Name != "default" {
		t.Errorf("the spec is %v", r.Spec)
	}
	if len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0].Message, `volume "lone" is not part of the stack`) ||
		r.Warnings[0].Line != 7 {
		t.Errorf("warnings: %v", r.Warnings)
	}
}

// For random services, the bundle has the same result as the files on disk, with and
// without a cache.
// A service near another one has as many tasks, unless it says otherwise.
func TestReplicasOfANearService(t *testing.T) {
	r, err := evalText(t, `
web = service("web", image = "x", replicas = 3)
near = service("a", image = "x", near = web)
stack("s", services = [web, near, near.with_(name = "b", replicas = 1), near.with_(name = "c", mode = "global")],
    jobs = [job("d", image = "x", near = web)])
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]int32{}
	for _, s := range r.Spec.Services {
		if got[s.Name] = s.Replicas; s.Name != "web" && s.Placement.Near != "web" {
			t.Errorf("%s is near %q", s.Name, s.Placement.Near)
		}
	}
	if want := map[string]int32{"web": 3, "a": 3, "b": 1, "c": 0, "d": 0}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestBundleAndCacheGiveTheSameSpec(t *testing.T) {
	cache := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		var b strings.Builder
		n := rapid.IntRange(0, 5).Draw(rt, "services")
		fmt.Fprintf(&b, "load('./lib/l.star', 'make')\nall = []\n# %s\n", strings.Repeat("x", minCachedSource))
		for i := range n {
			replicas := rapid.IntRange(0, 9).Draw(rt, "replicas")
			key := rapid.StringMatching(`[A-Z]{1,4}`).Draw(rt, "key")
			value := rapid.StringMatching(`[ -~]{0,9}`).Draw(rt, "value")
			fmt.Fprintf(&b, "all.append(make('s%d', replicas = %d, env = {%q: %q}))\n", i, replicas, key, value)
		}
		b.WriteString("stack('s', services = all)\n")
		dir := t.TempDir()
		write(t, dir, map[string]string{"x.star": b.String(), "lib/l.star": `text = file('f.txt')
def make(n, **kw):
    return service(n, image = text.strip(), **kw)
`, "lib/f.txt": "img:1\n"})
		disk, err := Eval(t.Context(), Options{Path: filepath.Join(dir, "x.star")})
		if err != nil {
			rt.Fatal(err)
		}
		for range 2 { // the second from the cache
			again, err := Eval(t.Context(), Options{Bundle: disk.Bundle, CacheDir: cache})
			if err != nil || !proto.Equal(again.Spec, disk.Spec) || again.Bundle.Hash != disk.Bundle.Hash {
				rt.Fatalf("the bundle gives another spec: %v", err)
			}
		}
	})
	if files, _ := filepath.Glob(filepath.Join(cache, "*.starc")); len(files) == 0 || len(files) > maxCached {
		t.Errorf("%d programs in the cache", len(files))
	}
}

func TestDamagedCacheIsIgnored(t *testing.T) {
	cache := t.TempDir()
	text := "stack('s')\n#" + strings.Repeat("x", minCachedSource)
	o := Options{Bundle: bundleOf("x.star", map[string]string{"x.star": text}), CacheDir: cache}
	for range 2 {
		if _, err := Eval(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		files, _ := filepath.Glob(filepath.Join(cache, "*.starc"))
		if len(files) != 1 {
			t.Fatal(files)
		}
		if err := os.WriteFile(files[0], []byte(strings.Repeat("damaged", 100)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// Texts may contain the values of secrets, which only the tasks get to see.
func TestSecretsInTexts(t *testing.T) {
	r, err := evalText(t, `
pw = secret("pw", generate = 32)
token = secret("token", external = True)
unused = secret("unused", generate = 8)
conf = config("app.conf", content = "token = %s" % token)
db = service("db", image = "db:1", env = {"PW": pw, "URL": "postgres://u:{}@db".format(pw.url_value)}, configs = [conf])
web = service("web", image = "web:1", env = env_file("PW=" + pw.value), secrets = [pw])
stack("s", services = [db, web])
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	db, web := r.Spec.Services[0].Task, r.Spec.Services[1].Task
	if db.Env["PW"] != "${orch:secret:pw}" || db.Env["URL"] != "postgres://u:${orch:secret:pw:url}@db" ||
		web.Env["PW"] != "${orch:secret:pw}" {
		t.Errorf("env is %v and %v", db.Env, web.Env)
	}
	if len(db.Secrets) != 2 || !db.Secrets[0].ValueOnly || db.Secrets[1].Name != "token" ||
		len(web.Secrets) != 1 || web.Secrets[0].ValueOnly {
		t.Errorf("the secrets are %v and %v", db.Secrets, web.Secrets)
	}
	if len(r.Spec.Secrets) != 2 || string(r.Spec.Configs[0].Content) != "token = ${orch:secret:token}" {
		t.Errorf("the stack has %v, %v", r.Spec.Secrets, r.Spec.Configs)
	}
	if len(r.Warnings) != 1 || !strings.Contains(r.Warnings[0].Message, `secret "unused" is not part`) {
		t.Errorf("warnings: %v", r.Warnings)
	}
}

// A secret in a command or a sidecar belongs to the task, and a new value replaces that even if its file could be
// reloaded.
func TestSecretsInCommands(t *testing.T) {
	r, err := evalText(t, `
a, b, c, d, e, f = [secret(name, generate = 8, on_change = "file") for name in "abcdef".elems()]
side = sidecar("side", image = "x", env = {"E": e}, health = health.cmd(["check", f]))
stack("s", services = [service(
    "web", image = "x", entrypoint = ["app", a], command = ["--url=" + b.url_value], sidecars = [side],
    health = health.cmd(["check", c]), liveness = health.cmd(["check", d.value]), secrets = [a, f],
)])
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	task, names := r.Spec.Services[0].Task, ""
	for _, ref := range task.Secrets {
		if names += ref.Name; ref.OnChange != "" || ref.ValueOnly == strings.Contains("af", ref.Name) {
			t.Errorf("the task has %v", ref)
		}
	}
	if len(names) != 6 || len(r.Spec.Secrets) != 6 || task.Entrypoint[1] != "${orch:secret:a}" {
		t.Errorf("the task is %v in a stack with %v", task, r.Spec.Secrets)
	}
}

// A playbook refers to another stack by names that only a cluster can check.
func TestOtherStacks(t *testing.T) {
	r, err := evalText(t, `
db = external("infra/postgres")
web = service(
    "web", image = "x", networks = [network("infra/backbone", external = True), network("own", shared = True)],
    env = {"URL": db.url(5432, scheme = "postgres"), "HOST": db.host, "OF": db.stack + " " + db.name},
    depends_on = [ready(db), done(external("infra/migrate"), timeout = "1m")],
)
api = service("api", image = "x")  # on "default", as also is:
app = service("app", image = "x", networks = [network("infra/backbone", external = True), network("default")])
log = service("log", command = ["log"], networks = [network("logs", shared = True), network("private")])
stack("shop", services = [api, app, web, log])
`, nil)
	if err != nil {
		t.Fatal(err)
	}
	var networks []string
	for _, n := range r.Spec.Networks {
		networks = append(networks, fmt.Sprintf("%s external=%t shared=%t", n.Name, n.External, n.Shared))
	}
	want := "default external=false shared=false, infra/backbone external=true shared=false, " +
		"logs external=false shared=true, own external=false shared=true"
	if got := strings.Join(networks, ", "); got != want {
		t.Errorf("networks: %s", got)
	}
	web := r.Spec.Services[3]
	if got := fmt.Sprint(web.Task.Env); got != "map[HOST:${orch:url:host:infra/postgres:0} OF:infra postgres "+
		"URL:${orch:url:postgres:infra/postgres:5432}]" {
		t.Errorf("env: %s", got)
	}
	if got := web.DependsOn; len(got) != 2 || got[0].Service != "infra/postgres" || got[1].Service != "infra/migrate" {
		t.Errorf("depends on %v", got)
	}
}
