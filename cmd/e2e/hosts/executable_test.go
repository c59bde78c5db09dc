package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/runtime/taskfiles

// executables is a playbook whose container has an executable file of each kind. The image has no shell, so its server
// interprets them: it prints a script's path, or serves if the script names no command. ARGUMENTS go to the container.
const executables = `
prints = "#!/testserver echo\n"
box = service("box", image = "` + e2e.Image + `", health = health.http("/health", port = 8888, interval = "200ms"),
    update = rollout(monitor = "0s"), drain = "0s",
    configs = [
        config("start", content = "#!/testserver\n", mode = 0o555),
        config("read-only", content = prints, mode = 0o555),
        config("writable", content = prints, mode = 0o755, writable = True),
        config("folder", dir = "scripts", mode = 0o555, whole = True),
    ],
    secrets = [secret("private", from_file = "private", mode = 0o500)],
    %s)
plain = service("plain", runtime = "process", command = ["sleep", "9999"], update = rollout(monitor = "0s"),
    configs = [config("tool", content = "#!/bin/echo\n", mode = 0o755, writable = True)])
stack("app", services = [box, plain])
`

// writeExecutables returns the path of that playbook.
func (w *world) writeExecutables(arguments string) string {
	playbook := filepath.Join(w.Dir, "app.star")
	e2e.Must(w.T, os.MkdirAll(w.Dir+"/scripts", 0o755))
	e2e.Must(w.T, os.WriteFile(w.Dir+"/scripts/one", []byte("#!/testserver echo\n"), 0o644))
	e2e.Must(w.T, os.WriteFile(w.Dir+"/private", []byte("#!/testserver echo\n# private\n"), 0o644))
	e2e.Must(w.T, os.WriteFile(playbook, fmt.Appendf(nil, executables, arguments), 0o644))
	return playbook
}

// executesFiles runs each file of that playbook in its task.
func (w *world) executesFiles() {
	w.Helper()
	for _, path := range []string{"/read-only", "/writable", "/folder/one", "/run/secrets/private"} {
		require.Equal(w.T, path+"\n", w.Orch(w.Hosts[0], "exec", "app/box", path))
	}
	require.Equal(w.T, "/tool\n", w.Orch(w.Hosts[0], "exec", "app/plain", "/tool"))
}

// TestDeliveredFilesExecuteOnHosts: tasks execute their files although /run has noexec, also after a reboot.
func TestDeliveredFilesExecuteOnHosts(t *testing.T) {
	w := newDockerHosts(t, 1)
	h := w.Hosts[0]
	w.Orch(h, "cluster", "init", "--advertise", h.Addr)
	playbook := w.writeExecutables(`entrypoint = ["/start"]`)
	w.Orch(h, "deploy", playbook)
	w.executesFiles()

	e2e.Must(t, h.Crash())
	e2e.Must(t, h.Boot(t.Context()))
	w.Start(h)
	w.Eventually("the tasks run again", func() bool {
		return w.Command(h, "exec", "app/box", "/read-only").Run() == nil &&
			w.Command(h, "exec", "app/plain", "/tool").Run() == nil
	})
	w.executesFiles()
}

// TestUpgradeRepairsDeliveredFiles: the tasks that 0.3.0 has started with noexec keep running, and lose the option.
func TestUpgradeRepairsDeliveredFiles(t *testing.T) {
	t.Parallel()
	program := buildRelease(t, "e7df584f")
	w := newDockerHosts(t, 1)
	h := w.Hosts[0]
	released := runner{w, h, filepath.Join(w.Dir, "released", "orch")}
	e2e.Must(t, os.Mkdir(filepath.Dir(released.program), 0o755))
	e2e.CopyProgram(t, program, released.program)
	released.createCluster()
	e2e.Must(t, released.orch(1, "deploy", w.writeExecutables("")).Run())
	require.Error(t, released.orch(1, "exec", "app/box", "/read-only").Run())
	tasks := func() string { return released.shell("docker ps -q; pgrep -x sleep") }
	before := tasks()

	w.Kill(h)
	w.Start(h)
	w.Eventually("the agent has adopted its tasks", func() bool {
		return w.Command(h, "exec", "app/box", "/testserver", "echo", "up").Run() == nil &&
			w.Command(h, "exec", "app/plain", "true").Run() == nil
	})
	w.executesFiles()
	require.Equal(t, before, tasks())
}

// TestOldestDocker deploys and updates a stack with files, a volume and a network across hosts on Docker 20.10.
func TestOldestDocker(t *testing.T) {
	w := newHosts(t, testhosts.Options{Docker: true, OldestDocker: true})
	w.shellOn(w.Hosts[0], `docker version --format '{{.Server.Version}}' | grep '^20\.10\.'`)
	w.Form()
	w.Orch(w.Hosts[0], "deploy", w.writeExecutables(`entrypoint = ["/start"]`))
	w.executesFiles()

	for _, tag := range []string{"1", "2"} {
		w.Deploy("data", fmt.Sprintf(`env = {"TAG": %q}, mounts = [mount(volume("data"), "/data")],
			constraints = ["node.hostname == n2"], ports = [port(8888, publish = 8080)]`, tag))
		w.Eventually("the task writes to its volume", func() bool {
			_, ok := w.get(w.Hosts[0], "http://n1:8080/file?path=/data/tags&add="+tag)
			return ok
		})
	}
	written, _ := w.getWithin(e2e.Awaited, w.Hosts[2], "http://n3:8080/file?path=/data/tags")
	require.Regexp(t, "^1+2+$", written) // a request may have been repeated
	w.Eventually("the network works", func() bool { return w.Command(w.Hosts[0], "network", "check").Run() == nil })
	w.Remove("data")
	w.Remove("app")
}
