package hosts

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/internal/testneed"
)

//orch:covers agent/logs

// The logs of containers outlive them, although their agent is killed and Docker hangs, until their node leaves.
func TestLogArchiveOnHosts(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "busybox")
	w := newWorld(t)
	first, h := w.Hosts[0], w.Hosts[2]
	image := filepath.Join(w.Dir, "busybox.tar")
	const pack = `b=$(command -v busybox); tar -chf "$0" $b $(ldd $b | grep -o '/[^ ]*')`
	e2e.Must(t, e2e.Command(t, "sh", "-c", pack, image).Run())
	w.dockerOn(h, "import", image, "busybox:1")
	w.Orch(first, "run", w.playbook("talk", `
def program(script):
    command = ["busybox", "sh", "-c", script + "; busybox sleep 1d"]
    return dict(image = "busybox:1", stop_grace = "1s", command = command)

def talker(name, script, **more):
    return service(name, constraints = ["node.hostname == n3"], update = rollout(monitor = "0s"),
        **(program(script + "; echo done") | more))

stack("talk", services = [
    talker("web", "busybox seq 100000", sidecars = [sidecar("proxy", **program("echo beside"))]),
    talker("tty", "printf '%09000d\\n\\n' 7", tty = True),
])`))
	logs := func(args ...string) string {
		out, _ := w.Command(first, append([]string{"logs", "-t"}, args...)...).CombinedOutput()
		return string(out)
	}
	w.Eventually("all is written", func() bool { return strings.Count(logs("talk", "-n", "1"), "| done") == 2 })
	before := logs("talk")
	require.Equal(t, 100_005, strings.Count(before, "\n"))
	e2e.Says(t, before, "talk/web.1#1/proxy | beside\n", "| "+strings.Repeat("0", 8999)+"7\n")

	w.Orch(first, "stack", "stop", "talk")
	w.Kill(h)
	e2e.Says(t, logs("talk"), "node n3 didn't answer")
	w.Start(h)
	w.Eventually("the containers are removed", func() bool { return w.dockerOn(h, "ps", "-aq") == "" })
	e2e.Must(t, h.Signal(syscall.SIGSTOP, "dockerd"))
	after := logs("talk")
	e2e.Must(t, h.Signal(syscall.SIGCONT, "dockerd"))
	require.True(t, after == before, "%d of %d bytes: %.300s", len(after), len(before), after)

	archive := h.Path("/var/lib/orch/log-archive")
	require.DirExists(t, archive)
	w.Orch(h, "cluster", "leave", "--force")
	require.NoDirExists(t, archive)
}
