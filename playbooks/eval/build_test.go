package eval

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// buildProject returns a root with a module and a package that declare builds.
func buildProject(t *testing.T) string {
	dir := t.TempDir()
	write(t, dir, map[string]string{
		"orch.mod.star":              `package("acme")`,
		"lib/app.star":               `app = build("app", target = "a")`,
		"vendor/acme/web/Dockerfile": "FROM scratch",
		"vendor/acme/lib/acme.star": `def make(*args, **kwargs): return build(*args, **kwargs)
def change(b): return b.with_(dockerfile = "other")
def indirectly(context): return sorted([context], key = build)
`,
	})
	pinVendored(t, dir, "acme")
	return dir
}

// evalImage evaluates a playbook in deploy/ whose service has that image.
func evalImage(t *testing.T, dir, image string) (*Result, error) {
	write(t, dir, map[string]string{"deploy/x.star": `load("//lib/app.star", "app")
load("@acme//lib/acme.star", "change", "indirectly", "make")
stack("s", services = [service("web", image = ` + image + `)])`})
	return Eval(t.Context(), Options{Path: filepath.Join(dir, "deploy", "x.star")})
}

func TestBuilds(t *testing.T) {
	const acme = "../vendor/acme"
	dir := buildProject(t)
	for image, want := range map[string]*api.BuildSpec{
		`build("./", dockerfile = "./Dockerfile")`: {Context: "."},
		`build("../..", dockerfile = "a/../../D")`: {Context: "../..", Dockerfile: "../D"},
		`build("//")`:            {Context: ".."},
		`build("//deploy/web/")`: {Context: "web"},
		`app`:                    {Context: "../lib/app", Target: "a"},
		`app.with_(target = None, args = {"A": 1})`: {Context: "../lib/app", Args: map[string]string{"A": "1"}},
		`app.with_(context = "app")`:                {Context: "app", Target: "a"},
		`build(command = ["ko"])`:                   {Command: []string{"ko"}},
		`make("../web")`:                            {Context: acme + "/web", Within: acme},
		`make("//").with_(target = "a")`:            {Context: acme, Target: "a", Within: acme},
		`change(make("//web"))`:                     {Context: acme + "/web", Dockerfile: "other", Within: acme},
		`app.with_(contexts = {"a": "x", "b": "//y", "c": "docker-image://c:1"})`: {
			Context: "../lib/app", Target: "a",
			Contexts: map[string]string{"a": "x", "b": "../y", "c": "docker-image://c:1"},
		},
		`make("//", contexts = {"a": "../web"}).with_(target = "a")`: {
			Context: acme, Within: acme, Target: "a", Contexts: map[string]string{"a": acme + "/web"},
		},
		`build(".", ssh = ["default"], cache_from = ["a"], cache_to = ["type=gha"])`: {
			Context: ".", Ssh: []string{"default"}, CacheFrom: []string{"a"}, CacheTo: []string{"type=gha"},
		},
		`build(image = "a", platforms = ["arm64", "amd64", "linux/arm64"])`: {
			Image: "a", Platforms: []string{"linux/amd64", "linux/arm64"},
		},
		`build(".", secrets = {"z": secret("a", from_env = "A"), "b": secret("b", from_file = "f")})`: {
			Context: ".", Secrets: []*api.BuildSecret{{Id: "b", File: "f"}, {Id: "z", Env: "A"}},
		},
	} {
		r, err := evalImage(t, dir, image)
		if err != nil {
			t.Errorf("%s: %v", image, err)
			continue
		}
		got := r.Spec.Services[0].Task.Build
		if !proto.Equal(got, want) || len(r.Warnings)+len(r.Spec.Secrets) > 0 {
			t.Errorf("%s: got %v, want %v; warnings %v, secrets %v", image, got, want, r.Warnings, r.Spec.Secrets)
		}
		again, err := Eval(t.Context(), Options{Bundle: r.Bundle})
		if err != nil || !proto.Equal(again.Spec, r.Spec) {
			t.Errorf("%s: an engine gets another stack: %v", image, err)
		}
	}
}

func TestPackagesBuildOnlyTheirOwnFiles(t *testing.T) {
	dir := buildProject(t)
	for image, want := range map[string]string{
		`make("../..")`:                                      "outside its own folder",
		`make("//../acme2")`:                                 "outside its own folder",
		`make(".", dockerfile = "../../x")`:                  "outside its own folder",
		`make(".").with_(dockerfile = "../../x")`:            "outside its own folder",
		`indirectly("../..")`:                                "outside its own folder",
		`make(".", contexts = {"a": "../.."})`:               "outside its own folder",
		`make(".", contexts = {"a": "oci-layout:///x"})`:     "not the URL",
		`make(".").with_(contexts = {"a": "."})`:             "can't share contexts",
		`make(".", ssh = ["default"])`:                       "SSH keys or caches",
		`make(".", cache_to = ["type=local,dest=x"])`:        "SSH keys or caches",
		`make(".", cache_from = ["a"])`:                      "SSH keys or caches",
		`make("/etc")`:                                       "must be a path relative",
		`make("@other//x")`:                                  "can't name a package",
		`make(command = ["sh"])`:                             "can't run commands",
		`make(image = "private")`:                            "use your images",
		`make(".", secrets = [secret("a", from_env = "A")])`: "variables or files",
		`change(app)`:                                        "can't change a build",
	} {
		if _, err := evalImage(t, dir, image); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", image, err, want)
		}
	}
}

func TestBuildFilesOfPackagesArePinned(t *testing.T) {
	for file, want := range map[string]string{"Dockerfile": "was changed", "more": "isn't pinned", "": "is missing"} {
		dir := buildProject(t)
		if file != "" {
			write(t, dir, map[string]string{"vendor/acme/web/" + file: "other"})
		} else if err := os.Remove(filepath.Join(dir, "vendor/acme/web/Dockerfile")); err != nil {
			t.Fatal(err)
		}
		if _, err := evalImage(t, dir, `make("//web")`); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestBuildsInTasks(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{"x.star": `app = build(".")
web = service("a", image = app, pull = "always")
stack("s", services = [
    web,
    web.with_(name = "b", runtime = "process", command = ["x"],
        sidecars = [sidecar("s", image = app, command = ["x"])]),
    web.with_(name = "c", image = "nginx", sidecars = [sidecar("s", image = web.image)]),
])`})
	r, err := Eval(t.Context(), Options{Path: filepath.Join(dir, "x.star")})
	if err != nil {
		t.Fatal(err)
	}
	a, b, c := r.Spec.Services[0].Task, r.Spec.Services[1].Task, r.Spec.Services[2].Task
	if a.Image != "build:." || a.Runtime != api.RuntimeDocker || a.Pull != api.PullMissing {
		t.Errorf("a build: %v", a)
	}
	if len(r.Warnings) > 0 {
		t.Errorf("warnings: %v", r.Warnings)
	}
	if b.Build != nil || b.Image != "" || b.Sidecars[0].Task.Build != nil {
		t.Errorf("a process: %v", b)
	}
	if side := c.Sidecars[0].Task; c.Build != nil || c.Pull != api.PullAlways || side.Build == nil {
		t.Errorf("a sidecar: %v", c)
	}
}

// Playbooks may have their own things named build.
func TestOwnNamesHideBuild(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{"lib.star": "def build(tag): return 'app:' + tag\n"})
	for _, start := range []string{
		"build = param('build', default = '7', doc = 'Number')\nimage = 'app:' + build",
		"def build(tag, registry = ''): return registry + 'app:' + tag\nimage = build('7', registry = '')",
		"def name(build): return 'app:' + build.strip()\nimage = name(build = '7')",
		"load('./lib.star', 'build')\nimage = build(tag = '7')",
	} {
		write(t, dir, map[string]string{"x.star": start + "\nstack('s', services = [service('web', image = image)])"})
		path := filepath.Join(dir, "x.star")
		if r, err := Eval(t.Context(), Options{Path: path}); err != nil || r.Spec.Services[0].Task.Image != "app:7" {
			t.Errorf("%s: %v", start, err)
		}
		if found, err := Lint(path); err != nil || len(found) > 0 {
			t.Errorf("%s: lint: %v, %v", start, found, err)
		}
	}
}

// An engine gets the library's scripts from the bundle, and needs none of the files that are built.
func TestTheLibraryCarriesFiles(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, map[string]string{"orch.mod.star": "", "deploy/x.star": `load("@orch//postgres.star", "postgres")
stack("s", services = postgres("db", 17, instances = 3).services)`})
	r, err := Eval(t.Context(), Options{Path: filepath.Join(dir, "deploy", "x.star")})
	if err != nil {
		t.Fatal(err)
	}
	if got := r.Spec.Services[0].Task.Build; got.Context != "@orch//postgres/image" || got.Within != "" {
		t.Errorf("the build is %v", got)
	}
	again, err := Eval(t.Context(), Options{Bundle: r.Bundle})
	if err != nil || !proto.Equal(again.Spec, r.Spec) {
		t.Errorf("the bundle gives another stack: %v", err)
	}
}
