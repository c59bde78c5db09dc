package builtins

import (
	"slices"
	"strings"
	"testing"

	"go.starlark.net/starlark"
	"go.starlark.net/syntax"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// full are calls with most arguments, by the type that they return.
var full = map[string]string{
	"network": `network("n", encrypted = False, internal = True, subnet = "10.1.0.0/24", labels = {"a": 1})`,
	"port":    `port(80, publish = 8080, host_ip = "10.0.0.1", proxy_protocol = True, name = "web")`,
	"volume": `volume("v-" + task.slot, on_remove = "delete", shared = True, owner = "70:70",
    history = history("w", spans = ["a"], replay = ["b"]),
    backup = backup("far"), files = config("c", dir = "c", modes = {"a": 0o600}))`,
	"backup": `backup("far", every = "1d", keep = {"weekly": 4}, consistency = "stop", before = ["a"], after = ["b"],
    service = "db", max_pause = "1m", timeout = "1h", verify = job("j", image = "x"), verify_every = "30d")`,
	"dump":      `dump(["a", 1], restore = ["b"])`,
	"history":   `history(volume("v"), spans = ["a"], replay = ["b"])`,
	"secret":    `secret("s", generate = 32, path = "/s", mode = 0o440, rotate = False)`,
	"restart":   `restart("on-failure", delay = "90s", max_delay = "2h", max_attempts = 5, window = "1h30m")`,
	"resources": `resources(cpus = 0.5, memory = "1024Mi", cpus_limit = 2, memory_limit = 1073741825, pids = 100)`,
	"health":    `health.cmd(["a", "b"], interval = "5s", timeout = "2s", retries = 2, start_period = "1m")`,
	"statuses":  `health.http("/", port = 80, status = range(200, 203))`,
	"rollout": `rollout(parallelism = "25%", delay = "5s", order = "stop-first", monitor = "1m",
    max_failure_ratio = 0.5,
    on_failure = "pause", min_available = 1, max_surge = "50%", deadline = "1h", supersede = "queue",
    before = [job("j", image = "x")], snapshot = [volume("v"), "w"])`,
	"route": `route("a.example.com", path = "/x", strip_path = True, port = "web", tls = "internal", hsts = "1h",
    forward_auth = forward_auth(url = "https://sso.test/"), cors = cors(), rate_limit = rate_limit(1),
    compress = compress(types = ["text/*"]), sticky = True, task_tls = task_tls(server_name = "web"),
    redirect_from = ["b.example.com"], headers = {"A": "b"}, allow = ["10.0.0.0/8"], max_body = "1Mi", timeout = "1m",
    error_pages = {503: config("down", content = "x")},
    assets = "/x/assets/", access_log = "10%")`,
	"compress": `compress(encodings = ["gzip"], types = ["text/*"], min_size = "2Ki")`,
	"sticky":   `sticky(cookie = "c", max_age = "1h", same_site = "none")`,
	"task_tls": `task_tls(server_name = "web", ca = secret("ca", external = True))`,
	"build": `build("app", dockerfile = "x/Dockerfile", target = "t", args = {"A": 1}, platforms = ["arm64"],
    secrets = [secret("npm", from_env = "NPM")], contexts = {"a": "b"}, ssh = ["default"], cache_from = ["a"],
    cache_to = ["a"])`,
	"cert":       `cert(secret("a", generate = 8), secret("b", generate = 8))`,
	"config":     `config("c", dir = "c", path = "/c", mode = 0o400, modes = {"a": 0o600}, links = {"b": "a"})`,
	"dependency": `started(job("j", image = "x"), timeout = "1m")`,
	"probe":      `probe.influx("http://x", "d", "q", below = 1.5, above = 1)`,
	"autoscale": `autoscale(min = 0, max = 9, requests = 70, down_after = "1m", sleep_after = "1h", warm_up = "0s",
    ignore = ["/health"])`,
	"refresh": `refresh("Sun 03:00-04:00", min_age = "1d")`,
	"role":    `role(health.tcp(80), single = True)`,
	"mount":   `mount(volume("v"), "/data", read_only = True)`,
	"service": `service("web", image = "nginx:1", replicas = 3, command = ["a", 1],
    ports = [80, port(81, publish = 81)],
    alerts = [alert("down", probe.http("http://x"), after = "2m")],
    routes = [route("*.example.com", port = 81, tls = cert(secret("a", generate = 8), secret("b", generate = 8)))],
    health = health.tcp(80), liveness = health.http("/", port = 80), spread = ["node.labels.zone"], max_per_node = 2,
    update = rollout(parallelism = 2), rollback = rollout(delay = "1s"), restart = restart("none"), drain = "1m",
    near = service("db", image = "x"), sidecars = [sidecar("proxy", image = "x:1")], refresh = refresh("03:00-04:00"),
    entrypoint = ["e"], env = {"B": 1, "A": task.slot, "C": None}, networks = [network("n")],
    mounts = [mount("v", "/v"), bind("/a", "/b"), tmpfs("/t", size = "1Gi")], secrets = [secret("s", generate = 8)],
    configs = [config("c", content = "x")], resources = resources(cpus = "250m"),
    constraints = ["node.role == worker"], depends_on = [ready(service("db", image = "x"), timeout = "1m")],
    user = 1000, workdir = "/w", hostname = "h-" + task.slot, labels = {"l": True}, stop_signal = "SIGINT",
    reschedule_after = "1m", stop_grace = "30s", init = True, cap_add = ["NET_ADMIN"], cap_drop = ["ALL"],
    devices = ["/dev/dri"], gpus = 2, sysctls = {"net.core.somaxconn": 1024}, ulimits = {"nofile": "1:2", "core": 0},
    security_opt = ["x"], shm_size = "64Mi", read_only = True, tty = True, pull = "always",
    log = {"driver": "json-file", "options": {"max-size": "10m"}},
    roles = {"a": health.tcp(80), "b": role(health.cmd(["b"]), single = True)},
    aliases = ["www", "a.b"], extra_hosts = {"old": "10.1.2.3"},
    group_add = ["video", 44], pid = "host", ipc = "host")`,
	"sidecar": `sidecar("proxy", image = "x", command = ["a"], start = "after", restart = "task",
    health = health.tcp(80), env = {"A": task.slot}, stop_grace = "1m")`,
	"job": `job("j", image = "x", schedule = "0 3 * * *", completions = 3, parallelism = 2, retries = 1,
    time_zone = "Europe/Berlin", concurrency = "replace", starting_deadline = "1h")`,
	"forward_auth": `forward_auth(service("sso", image = "x", ports = [80]), "/a?b", copy_headers = ["A"],
    timeout = "1s")`,
	"cors":       `cors(["https://a.test"], methods = ["PUT"], expose = ["A"], credentials = True, max_age = "1h")`,
	"rate_limit": `rate_limit(5, per = "1m", burst = 2)`,
}

// The attributes of a value, given as arguments, create the same value.
func TestAttributesAreArguments(t *testing.T) {
	tested := map[string]bool{} // by the name of the kind
	for kind, text := range full {
		run := &Run{
			ListFiles: func(string, string, []string) ([]string, error) { return []string{"a"}, nil },
			ReadFile:  func(string, string) ([]byte, error) { return []byte("text"), nil },
		}
		first := evalWith(t, run, text)
		f := first.(interface{ function() *Func }).function()
		for _, k := range first.(interface{ given() []givenArgument }).given() {
			tested[f.Params[k.param].Kind.Name] = true
		}
		var args []string
		for _, p := range f.Params {
			if p.isReadable() && p.Name != "env" {
				args = append(args, p.Name+" = x."+p.Name)
			}
			if p.Name == "env" { // as playbooks would add to it
				args = append(args, `env = x.env | {"D": None}`)
			}
		}
		second := evalWith(t, run, f.Name+"("+strings.Join(args, ", ")+")", "x", first)
		a, b := messageOf(first), messageOf(second)
		if len(run.Problems) > 0 || a != nil && !sameSpec(a, b) {
			t.Errorf("%s: %v\n%v\n%v", kind, run.Problems, a, b)
		}
		names := first.(starlark.HasAttrs).AttrNames()
		for _, name := range names {
			if v, err := first.(starlark.HasAttrs).Attr(name); v == nil || err != nil {
				t.Errorf("%s.%s: %v, %v", kind, name, v, err)
			}
			if Attribute(kind, name) == nil && f.Returns != "health" {
				t.Errorf("%s.%s has no table", kind, name)
			}
		}
		if !slices.IsSorted(names) {
			t.Errorf("%s: %v is not sorted", kind, names)
		}
	}
	for kind := range constructors {
		for _, p := range argumentsOf(kind) {
			if !tested[p.Kind.Name] && kind != "stack" && p.isReadable() && p.Kind.Name != strategyKind.Name {
				t.Errorf("%s.%s: add an argument of its kind, %s, to a call above", kind, p.Name, p.Kind.Name)
			}
		}
	}
}

// evalWith evaluates an expression in run, with a value for a name.
func evalWith(t *testing.T, run *Run, text string, named ...any) starlark.Value {
	t.Helper()
	env := starlark.StringDict{}
	for name, v := range Predeclared() {
		env[name] = v
	}
	for i := 0; i < len(named); i += 2 {
		env[named[i].(string)] = named[i+1].(starlark.Value)
	}
	thread := new(starlark.Thread)
	run.Attach(thread)
	v, err := starlark.EvalOptions(&syntax.FileOptions{}, thread, "x.star", text, env)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

func (a arguments) function() *Func        { return a.fn }
func (a arguments) given() []givenArgument { return a.passed }

func messageOf(v starlark.Value) proto.Message {
	if s, ok := v.(*Service); ok {
		return s.spec
	}
	if r, ok := v.(*Value).spec.(*routeValue); ok {
		return r.spec
	}
	if b, ok := v.(*Value).spec.(*built); ok {
		return b.spec
	}
	return v.(*Value).message()
}

func TestAttributesAreDefaults(t *testing.T) {
	run := &Run{}
	web := evalWith(t, run, `service("web", image = "nginx")`)
	for text, want := range map[string]string{
		"x.env":                               "{}",
		"x.ports":                             "[]",
		"x.command":                           "None",
		"x.stop_grace":                        `"10s"`,
		"x.replicas":                          "1",
		"x.update":                            "None",
		"x.mode":                              `"replicated"`,
		"port(80).publish":                    "None",
		`port(80, mode = "host").publish`:     "80",
		`secret("s", generate = 8).path`:      `"/run/secrets/s"`,
		`config("c", content = "t").content`:  `"t"`,
		`x.with_(ports = [80]).ports[0]`:      "<port 80>",
		`health.tcp(80).port`:                 "80",
		`resources(memory = "1536Mi").memory`: `"1536Mi"`,
		`mount("v", "/d").volume`:             `"v"`,
		`getattr(x, "nothing", 1)`:            "1",
		`hasattr(x, "envv")`:                  "False",
		`"env" in dir(x)`:                     "True",
	} {
		if got := evalWith(t, run, text, "x", web); got.String() != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
	if s := web.(*Service).spec; s.Task.Runtime != api.RuntimeDocker {
		t.Errorf("runtime %q", s.Task.Runtime)
	}
}
