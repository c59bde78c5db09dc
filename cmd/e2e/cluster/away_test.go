package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

// An agent is away until its tasks are unreachable. No other node can run them, so they are still wanted when it is
// back, and they are never restarted.
func TestAgentAwayForLong(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	f.join("n2", "n1", f.token("n1", "worker"))
	f.up("n1", "n1", "n2")
	f.on("n1", "node", "label", "n2", "data=yes")
	playbook := `
db = service("db", command = ["sleep", "` + f.word + `"], mounts = [mount("data", "/tmp/orch-test-volume")],
    env = {"DATA": "$ORCH_MOUNT_DATA"},  # without root, the volume is only there
    constraints = ["node.labels.data == yes"], update = rollout(monitor = "0s"))
every = service("every", command = ["sleep", "` + f.word + `"], mode = "global", update = rollout(monitor = "0s"))
stack("shop", services = [db, every])`
	if err := os.WriteFile(filepath.Join(f.dir, "shop.star"), []byte(playbook), 0o600); err != nil {
		t.Fatal(err)
	}
	f.on("n1", "run", "shop.star")
	before := e2e.Processes(f.word)
	f.kill("n2")
	f.eventually("both tasks there are out of reach", func() bool {
		out := f.on("n1", "ps") // it names the volume after reschedule_after
		return strings.Count(out, "unreachable") == 2 && strings.Contains(out, "which holds volume")
	})
	f.doctor("n1").Finds("As a result:\n    service shop/db: it has no ready task: node \"n2\" is down",
		"orch: 1 problem")
	f.start("n2")
	f.eventually("they are back", func() bool {
		out := f.on("n1", "ps")
		return strings.Count(out, "running") == 3 && strings.Count(out, "#1 ") == 3
	})
	if after := e2e.Processes(f.word); len(before) != 3 || !slices.Equal(before, after) {
		t.Errorf("processes %v before, %v after", before, after)
	}
	f.doctor("n1").Healed()
}
