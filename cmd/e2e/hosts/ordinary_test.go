package hosts

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/testneed"
	"orch/internal/testseed"
)

//orch:covers agent/runtime/docker agent/runtime/taskfiles engine/volume/volumesnapshot engine/state/inherit.go

// The stacks keep their data as WordPress with its database does, and as a typical Compose project does.
const (
	blogPlaybook = `
tag, n = param("tag", default = ""), param("n", default = "")
def app(name, image, **more):
    return service(name, image = image + ":" + tag, pull = "never", init = True, env = {"N": n}, **more)
stack("blog", services = [
    app("db", "plain", mounts = [mount(volume("data"), "/data")]),
    app("site", "with-volume"),
])
`
	shopProject = `
name: shop
x-app: &app {image: "plain:${tag}", pull_policy: never, init: true, environment: {N: "${n}"}}
services:
  db: {<<: *app, volumes: ["data:/data"]}
  web: {<<: *app, volumes: ["./uploads:/uploads"]}
  admin: {<<: *app, volumes: ["./settings.json:/etc/settings.json"]}
volumes: {data: {}}
`
	// The tag "bad" converts a database so that the others no longer start on it.
	goodProgram = `busybox test ! -e /data/converted && exec busybox sleep 1d`
	badProgram  = `busybox test -d /data || exec busybox sleep 1d; echo >/data/converted; echo >/data/rows; exit 1`
)

// store is a file that a service writes to.
type store struct {
	service, file string
	acknowledged  string
}

// ordinaryUse is the state of TestNoOrdinaryCommandLosesData.
type ordinaryUse struct {
	*world
	random *rand.Rand
	stores []*store
	step   int
}

// TestNoOrdinaryCommandLosesData draws commands and faults for stacks without options. After each, every task has all
// writes that its service has acknowledged. A command may be refused.
func TestNoOrdinaryCommandLosesData(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "busybox")
	u := &ordinaryUse{world: newWorld(t), random: testseed.Rand(t), stores: []*store{
		{service: "blog/db", file: "/data/rows"}, {service: "blog/site", file: "/data/rows"},
		{service: "shop/db", file: "/data/rows"}, {service: "shop/web", file: "/uploads/rows"},
		{service: "shop/admin", file: "/etc/settings.json", acknowledged: "{}\n"},
	}}
	u.prepare()
	events := u.events()
	for _, i := range append(u.random.Perm(len(events)), u.random.Perm(len(events))...) {
		u.write()
		events[i]()
		u.check()
	}
}

func (u *ordinaryUse) prepare() {
	for name, text := range map[string]string{
		"blog.star": blogPlaybook, "compose.yaml": shopProject, "settings.json": "{}\n",
	} {
		e2e.Must(u.T, os.WriteFile(filepath.Join(u.Dir, name), []byte(text), 0o644))
	}
	archive := filepath.Join(u.Dir, "busybox.tar")
	const pack = `b=$(command -v busybox); tar -chf "$0" $b $(ldd $b | grep -o '/[^ ]*')`
	e2e.Must(u.T, e2e.Command(u.T, "sh", "-c", pack, archive).Run())
	for _, h := range u.Hosts {
		for tag, program := range map[string]string{"0": goodProgram, "1": goodProgram, "bad": badProgram} {
			command := `--change=CMD ["busybox", "sh", "-c", ` + strconv.Quote(program) + "]"
			u.dockerOn(h, "import", command, archive, "plain:"+tag)
			u.dockerOn(h, "import", command, "--change=VOLUME /data", archive, "with-volume:"+tag)
		}
	}
	require.True(u, u.deploy("blog", "0") && u.deploy("shop", "0"))
}

func (u *ordinaryUse) events() []func() {
	stack := func() string { return []string{"blog", "shop"}[u.random.IntN(2)] }
	service := func() string { return u.stores[u.random.IntN(len(u.stores))].service }
	host := func() *testhosts.Host { return u.Hosts[u.random.IntN(len(u.Hosts))] }
	scaleAndReturn := func(replicas string) {
		id := service()
		u.try("service", "scale", id+"="+replicas)
		u.try("service", "scale", id+"=1")
	}
	return []func(){
		func() { u.deploy("blog", strconv.Itoa(u.random.IntN(2))) },
		func() { u.deploy("shop", strconv.Itoa(u.random.IntN(2))) },
		func() {
			name := stack()
			require.False(u, u.deploy(name, "bad"))
			u.try("stack", "rollback", name, "--data", "--yes")
		},
		func() { u.try("stack", "rollback", stack(), "--yes") },
		func() { u.try("service", "restart", service()) },
		func() { scaleAndReturn("0") },
		func() { scaleAndReturn("2") },
		func() {
			name := stack()
			u.try("stack", "stop", name)
			u.try("stack", "start", name)
		},
		func() {
			node := host().Name
			u.try("node", "drain", node, "--wait", "--timeout", "5s")
			u.try("node", "activate", node)
			u.try("rebalance")
		},
		func() {
			h := host()
			u.Kill(h)
			u.Start(h)
			u.Whole()
		},
		func() { u.cutPower(host()) },
	}
}

// try runs a command, and reports whether it has succeeded.
func (u *ordinaryUse) try(args ...string) bool {
	err := u.Command(u.Hosts[0], args...).Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		require.NotEqual(u, 2, exit.ExitCode(), "wrong usage: %q", args)
	}
	return err == nil
}

func (u *ordinaryUse) deploy(stack, tag string) bool {
	file := map[string]string{"blog": "blog.star", "shop": "compose.yaml"}[stack]
	return u.try("deploy", filepath.Join(u.Dir, file), "--yes", "--set", "tag="+tag, "--set", fmt.Sprint("n=", u.step))
}

// cutPower first lets the nodes save the mounted file, of which a power cut may lose the last second.
func (u *ordinaryUse) cutPower(h *testhosts.Host) {
	u.Eventually("the mounted file is saved", func() bool {
		for _, node := range u.Hosts {
			if e2e.On(u.T, node, "grep", "-rqx", strconv.Itoa(u.step), "/var/lib/orch/written-files").Run() == nil {
				return true
			}
		}
		return false
	})
	e2e.Must(u.T, h.Crash())
	e2e.Must(u.T, h.Boot(u.Context()))
	u.Start(h)
	u.Whole()
}

func (u *ordinaryUse) write() {
	u.step++
	for _, s := range u.stores {
		u.Orch(u.Hosts[0], "exec", s.service, "busybox", "sh", "-c", fmt.Sprintf("echo %d >>%s", u.step, s.file))
		s.acknowledged += fmt.Sprintln(u.step)
	}
}

func (u *ordinaryUse) check() {
	for _, s := range u.stores {
		var content []byte
		u.Eventually(s.service+" runs", func() bool {
			var err error
			content, err = u.Command(u.Hosts[0], "exec", s.service, "busybox", "cat", s.file).Output()
			return err == nil
		})
		require.Equal(u, strings.Fields(s.acknowledged), strings.Fields(string(content)), s.service)
	}
}
