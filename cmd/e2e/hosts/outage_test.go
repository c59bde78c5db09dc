package hosts

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"orch/cmd/e2e"
)

//orch:covers agent/runtime/docker

// TestDockerOutage: the Docker of one host hangs, is stopped, and doesn't come back after a reboot.
func TestDockerOutage(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	first, h := w.Hosts[0], w.Hosts[2]
	path := filepath.Join(w.Dir, "outage.star")
	e2e.Must(t, os.WriteFile(path, fmt.Appendf(nil, `
def server(name, health, constraint, **more):
    return service(name, image = %q, health = health, stop_grace = "1s", drain = "0s", constraints = [constraint],
        update = rollout(monitor = "0s"), **more)

stack("out", services = [
    server("plain", None, "node.hostname == n3", reschedule_after = "1h"),
    server("checked", health.tcp(8888, interval = "200ms"), "node.hostname == n3", reschedule_after = "1h"),
])
`, e2e.Image), 0o644))
	w.Orch(first, "run", path)
	ready := func(stack string, want int) func() bool {
		return func() bool {
			var tasks []e2e.Task
			n, answered := 0, w.Ask(first, &tasks, "ps", stack)
			for _, task := range tasks {
				if task.Status.Ready {
					n++
				}
			}
			return answered && n == want
		}
	}
	doctor, before := w.Doctor(first), w.Containers("out", h)

	e2e.Must(t, h.Signal(syscall.SIGSTOP, "dockerd"))
	doctor.Finds("node n3", "Docker does not answer")
	w.Eventually("tasks serve while Docker hangs", ready("out", 2))
	e2e.Must(t, h.Signal(syscall.SIGCONT, "dockerd"))
	doctor.Healed()
	w.Eventually("the outage and its end are events", func() bool {
		out, _ := w.Command(first, "events").Output()
		return strings.Contains(string(out), "node.runtime_down") && strings.Contains(string(out), "node.runtime_up")
	})
	if now := w.Containers("out", h); !maps.Equal(now, before) {
		t.Errorf("containers were %v, and are %v", before, now)
	}

	w.Deploy("moves", "replicas = 3")
	e2e.Must(t, h.StopDocker(w.Context()))
	w.Eventually("tasks are replaced on other nodes", func() bool {
		return len(w.Containers("moves", w.But(h)...)) == 3 && ready("moves", 3)()
	})
	w.Eventually("tasks that have ended aren't ready", ready("out", 0))
	e2e.Must(t, h.StartDocker(w.Context()))
	w.Eventually("tasks run again", ready("out", 2))
	doctor.Healed()

	e2e.Must(t, h.Crash())
	e2e.Must(t, h.Boot(w.Context()))
	e2e.Must(t, h.StopDocker(w.Context()))
	w.Start(h)
	doctor.Finds("out/plain", "out/checked", "its state is unknown: Docker does not answer")
	w.Eventually("tasks from before the reboot aren't ready", ready("out", 0))
	e2e.Must(t, h.StartDocker(w.Context()))
	doctor.Healed()
}
