package docker

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"orch/agent/image/registrytest"
	"orch/agent/runtime/runtimetest"
	"orch/cmd/e2e"
)

// A rollout waits as long as the health check that an image declares fails, unless the service wants no check.
func TestHealthCheckOfTheImage(t *testing.T) {
	c := e2e.NewLocal(t)
	first := suiteImage(c)
	changed := func(tag, instruction string) string {
		t.Helper()
		image := strings.TrimSuffix(first, "1") + tag
		derive := e2e.Command(t, "sh", "-c", `id=$(docker create "$0" x) &&
			docker commit --change "$2" "$id" "$1" && docker rm "$id"`, first, image, instruction)
		if out, err := derive.CombinedOutput(); err != nil {
			t.Fatalf("cannot make image %s: %v\n%s", image, err, out)
		}
		t.Cleanup(func() {
			if out, err := exec.Command("docker", "image", "rm", "-f", image).CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
		return image
	}
	good := changed("good", `HEALTHCHECK --interval=1s CMD ["/prog", "out=fine"]`)
	bad := changed("bad", `HEALTHCHECK --interval=1s CMD ["/prog", "err=no database", "exit=1"]`)
	path := c.Write("shop.star", `
image, checked = param("image"), param("checked", default = True)
stack("shop", services = [service("web", image = image, pull = "never", entrypoint = ["/prog"], command = ["wait"],
    ports = [80], health = None if checked else health.none(), update = rollout(monitor = "0s"))])`)
	c.Start()
	c.Orch("run", path, "--set", "image="+good)
	if out := c.Orch("service", "inspect", "shop/web"); !strings.Contains(out, `"image_health"`) {
		t.Errorf("it doesn't say which check holds:\n%s", out)
	}
	var out bytes.Buffer
	run := c.Command("run", path, "--set", "image="+bad)
	run.Stdout, run.Stderr = &out, &out
	e2e.Must(t, run.Start())
	c.Eventually("the rollout waits for the check", func() bool {
		const reason = "its image's health check failed: /prog err=no database exit=1: exit 1: no database"
		return strings.Contains(c.Orch("rollout", "ls"), reason)
	})
	c.Orch("rollout", "abort", "shop/web")
	if err := run.Wait(); err == nil || !strings.Contains(out.String(), "was rolled back") {
		t.Errorf("with a bad image: %v\n%s", err, &out)
	}
	if task := c.Tasks()["shop/web.1#1"]; !task.Status.Ready {
		t.Errorf("the task of the good image: %+v", task)
	}
	c.Orch("run", "--yes", path, "--set", "image="+bad, "--set", "checked=false")
	if task := c.Tasks()["shop/web.1#3"]; !task.Status.Ready {
		t.Errorf("without a check: %+v", task)
	}
	c.Orch("down") // images can't be removed while containers use them
}

// What Docker's flags describe runs, and a command runs once and leaves nothing behind.
func TestFlagsOfDocker(t *testing.T) {
	c := e2e.NewLocal(t)
	program := []string{"--entrypoint", "/prog", suiteImage(c)}
	c.Orch(append([]string{"service", "create", "--name", "web", "--replicas", "2", "--update-monitor", "0s"},
		append(program, "wait")...)...)
	if tasks := c.Tasks(); len(tasks) != 2 || !tasks["web/web.2#1"].Status.Ready {
		t.Errorf("got %v", tasks)
	}
	once := func(code int, prints string, flags ...string) {
		cmd := c.Command(append([]string{"run-once"}, flags...)...)
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != code || !strings.HasSuffix(string(out), prints) {
			t.Errorf("%q: %v\n%s", flags, err, out)
		}
	}
	once(0, "done\n", append([]string{"-e", "PASSWORD=x"}, append(program, "out=done")...)...)
	once(7, "broken\n", append(program, "err=broken", "exit=7")...)
	c.Orch("secret", "create", "token", c.Write("token", "x"))
	once(0, "done\n", append([]string{"--secret", "token"}, append(program, "out=done")...)...)
	c.Orch("secret", "rm", "token") // it is still there

	team := filepath.Join(t.TempDir(), "team.json")
	c.Orch("operator", "add", "team", "--role", "deploy", "--stack", "g-*", "--out", team)
	asTeam := append([]string{"--context", team, "-e", "PASSWORD=hunter2-hunter2"}, program...)
	c.Orch(append([]string{"service", "create", "--name", "g-web", "--update-monitor", "0s"},
		append(asTeam, "wait")...)...)
	once(0, "done\n", append(asTeam, "out=done")...)
	c.Orch("operator", "limit", "team", "--ttl", "2h")
	once(0, "done\n", append(asTeam, "out=done")...)
	if out := c.Orch("stack", "ls") + c.Orch("secret", "ls"); strings.Contains(out, "once-") {
		t.Errorf("it leaves something behind:\n%s", out)
	}
	c.Orch("down")
}

// A stack is deployed from a registry whose tag moves, and which then fails.
func TestImagesFromARegistry(t *testing.T) {
	c := e2e.NewLocal(t)
	c.UseDocker()
	program, err := os.ReadFile(runtimetest.Build(t))
	e2e.Must(t, err)
	r := registrytest.Start(registrytest.Config{Auth: registrytest.Token})
	defer r.Close()
	image := r.Host + "/app:1"
	first := r.Put("app", "1", map[string][]byte{"prog": program, "version": []byte(r.Host)})
	t.Cleanup(func() {
		_ = c.Command("down").Run() // images can't be removed while containers use them
		_ = exec.Command("docker", "image", "rm", "-f", image, image+"@"+first).Run()
	})
	path := c.Write("shop.star", `
stack(param("name"), services = [service("web", image = param("image", default = "`+image+`"),
    pull = param("pull", default = "missing"), keep_image_volumes = False, # reading its VOLUMEs would be a pull
    entrypoint = ["/prog"], command = ["wait"], update = rollout(monitor = "0s"))])`)
	says := func(code int, want string, args ...string) {
		t.Helper()
		for try := 1; ; try++ {
			r.TakeUsage()
			cmd := c.Command(append(args, path)...)
			out, _ := cmd.CombinedOutput()
			// A plan only waits a few seconds for a tag, and other tests may keep Docker busy for longer.
			if args[0] == "plan" && try < 5 && strings.Contains(string(out), "cannot check whether the tag has moved") {
				continue
			}
			if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
				t.Errorf("%q exits with %d, want %d and %q:\n%s", args, cmd.ProcessState.ExitCode(), code, want, out)
			}
			return
		}
	}
	hasOnlyChecked := func() {
		t.Helper()
		if used := r.TakeUsage(); used != (registrytest.Usage{Checks: 1}) {
			t.Errorf("a plan used %+v", used)
		}
	}
	c.Start()
	c.Orch("image", "checks", "off") // their requests would count as those of a plan
	says(0, "release 1", "run", "--set", "name=a")
	if out := c.Orch("service", "inspect", "a/web"); !strings.Contains(out, first) {
		t.Fatalf("the first release hasn't resolved the tag:\n%s", out)
	}
	second := r.Put("app", "1", nil)
	says(3, image+"@"+second, "plan", "--set", "name=a")
	hasOnlyChecked()
	says(3, "currently runs "+image+"@"+first, "plan", "--set", "name=a", "--set", "pull=always")
	hasOnlyChecked()
	says(3, "currently runs "+image+"@"+first, "plan", "--set", "name=a", "--refresh", "web")
	says(2, `has none named "a/web"`, "plan", "--set", "name=a", "--refresh", "a/web")
	r.SetMode(registrytest.Throttled)
	says(1, "--refresh needs the registry", "run", "--set", "name=a", "--refresh", "web")
	says(1, "429 Too Many Requests", "run", "--set", "name=a", "--set", "pull=always")
	says(1, "Nothing was changed: try again later", "run", "--set", "name=c", "--set", "image="+r.Host+"/new:1")
	says(0, "has is used", "run", "--set", "name=c")
	r.SetMode(registrytest.Down)
	says(0, "has is used", "run", "--set", "name=b")
}

// A refresh builds one service's image on the newest base, and leaves the other build alone.
func TestARefreshPullsTheBase(t *testing.T) {
	c := e2e.NewLocal(t)
	c.UseDocker()
	program, err := os.ReadFile(runtimetest.Build(t))
	e2e.Must(t, err)
	r := registrytest.Start(registrytest.Config{})
	defer r.Close()
	image := r.Host + "/base:1"
	publish := func(version string) {
		digest := r.Put("base", "1", map[string][]byte{"prog": program, "version": []byte(version)})
		t.Cleanup(func() { _ = exec.Command("docker", "image", "rm", "-f", image, image+"@"+digest).Run() })
	}
	c.Write("Dockerfile", "FROM "+image+"\nARG NAME\nLABEL name=$NAME\n")
	path := c.Write("shop.star", `stack("shop", services = [service(name, image = build(".", args = {"NAME": name}),
    entrypoint = ["/prog"], command = ["wait"], update = rollout(monitor = "0s")) for name in ["db", "web"]])`)
	c.Write(".dockerignore", "*\n")
	publish("first")
	c.Start()
	c.Orch("deploy", path)
	publish("second")
	c.Orch("deploy", path, "--refresh", "db")
	c.Orch("plan", path) // it exits with 0 only if nothing would change
	for service, want := range map[string]string{"shop/db": "second", "shop/web": "first"} {
		e2e.Says(t, c.Orch("exec", service, "/prog", "cat=/version"), want)
	}
	c.Orch("down")
}

// suiteImage lets a host use Docker, and makes an image with only the runtimes' test program, /prog.
func suiteImage(c *e2e.Local) (ref string) {
	t := c.T
	t.Helper()
	c.UseDocker()
	ref = fmt.Sprintf("orch-%s-%d:1", strings.ToLower(t.Name()), os.Getpid())
	load := e2e.Command(t, "sh", "-c", `tar -c -C "$0" prog | docker import - "$1"`,
		filepath.Dir(runtimetest.Build(t)), ref)
	if out, err := load.CombinedOutput(); err != nil {
		t.Fatalf("cannot make the image: %v\n%s", err, out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("docker", "image", "rm", "-f", ref).CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	})
	return ref
}
