package hosts

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

//orch:covers internal/traffic engine/monitor/review engine/control/rollout playbooks/lib/traffic.star

const migratedShop = `load("@orch//rollout.star", "canary")
image, tag = "` + e2e.Image + `", param("tag")
migrate = job(
    "migrate", image = image, command = ["migrate", "/data/schema", tag], mounts = [mount(volume("data"), "/data")],
)
web = service(
    "web", image = image, replicas = 6, env = {"TAG": tag}, depends_on = [done(migrate)], reschedule_after = "1h",
    ports = [port(8888, publish = 9090, protocol = "http")], health = health.http("/health", port = 8888),
    update = rollout(
        strategy = canary, monitor = "1s", params = {"bake": param("bake"), "parallelism": 5, "monitor": "0s"},
    ),
)
stack("shop", services = [web], jobs = [migrate])
`

// A rollback waits for no canary, and is stopped neither by a migration that fails nor by the loss of its leader.
func TestRollbackUnderLoad(t *testing.T) {
	t.Parallel()
	const good, bad = "v1", "v2"
	w := newWorld(t)
	playbook := filepath.Join(w.Dir, "shop.star")
	e2e.Must(t, os.WriteFile(playbook, []byte(migratedShop), 0o644))
	w.Orch(w.Hosts[0], "run", playbook, "--set", "tag="+good, "--set", "bake=6h")
	w.Orch(w.Hosts[0], "run", playbook, "--set", "tag="+bad, "--set", "bake=1s")

	lead, rest := w.Leader()
	during := w.load(9090, 1, false, w.Hosts...)
	responses := func(tag string) int {
		during.mu.Lock()
		defer during.mu.Unlock()
		return during.answers[tag]
	}
	rollback := w.Command(rest[0], "rollback", "shop", "--yes", "--timeout", e2e.Awaited.String())
	var output bytes.Buffer
	rollback.Stdout, rollback.Stderr = &output, &output
	e2e.Must(t, rollback.Start())
	w.Eventually("the first task has gone back", func() bool { return responses(good) > 0 })

	w.Kill(lead)
	badAtKill := responses(bad)
	w.Eventually("another engine leads", func() bool {
		_, err := w.Write(rest[0])
		return err == nil
	})
	w.Start(lead)
	e2e.Must(t, rollback.Wait())
	if responses(bad) == badAtKill {
		t.Error("the rollback was over before its leader was killed")
	}
	if !strings.Contains(output.String(), "unknown schema "+bad) {
		t.Error("the rollback doesn't report why the migration failed")
	}

	after := w.load(9090, 1, false, w.Hosts...)
	w.none(during)
	w.Whole()
	w.Eventually("six containers are left", func() bool { return len(w.Containers("shop", w.Hosts...)) == 6 })
	w.more(after, 300)
	w.none(after)
	if after.answers[bad] > 0 {
		t.Errorf("the responses after the rollback are %v", after.answers)
	}
}
