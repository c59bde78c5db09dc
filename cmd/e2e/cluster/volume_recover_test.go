package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/internal/testneed"
)

// A volume comes back from its backup on another node, although its task may still run on the lost one. When that node
// returns, it stops the task and keeps its data.
func TestRecoverVolume(t *testing.T) {
	testneed.Programs(t, "restic")
	f := newFleet(t)
	f.init("n1")
	f.join("n2", "n1", f.token("n1", "worker"))
	f.up("n1", "n1", "n2")
	target := filepath.Join(f.dir, "target")
	e2e.Must(t, os.Mkdir(target, 0o700))
	f.on("n1", "backup", "target", "add", "disk", target)
	f.on("n1", "node", "pause", "n1")
	playbook := `
db = service("db", command = ["sh", "-c", 'echo start >> "$ORCH_MOUNT_DATA/starts"; exec sleep ` + f.word + `'],
    mounts = [mount(volume("data", backup = backup("disk", consistency = "live")), "/tmp/orch-test-recover")],
    at_most_one = True, update = rollout(monitor = "0s"), stop_grace = "0s")
stack("shop", services = [db])`
	e2e.Must(t, os.WriteFile(filepath.Join(f.dir, "db.star"), []byte(playbook), 0o600))
	f.on("n1", "run", "db.star")
	f.on("n1", "node", "activate", "n1")
	f.eventually("it has a backup", func() bool {
		return strings.Contains(f.on("n1", "backup", "ls", "shop", "-o", "json"), `"state": "ok"`)
	})
	f.on("n1", "exec", "shop/db", "sh", "-c", `echo later > "$ORCH_MOUNT_DATA/unsaved"`)
	files := func() string {
		out, _ := f.command("n1", "exec", "shop/db", "sh", "-c", `ls "$ORCH_MOUNT_DATA"`).Output()
		return strings.Join(strings.Fields(string(out)), " ")
	}

	f.kill("n2") // its task runs on, as on a host that is only cut off
	f.eventually("it is down", func() bool { return strings.Contains(f.on("n1", "volume", "ls"), "which is down") })
	// The node may only be rebooting. So the recovery has a condition, and nothing suggests giving up the data.
	const recovery = "if you know that it is gone for good, `orch volume recover shop/data`"
	out := f.on("n1", "volume", "ls") + f.on("n1", "ps")
	e2e.Says(t, out, recovery)
	if strings.Contains(strings.Replace(out, recovery, "", 1), "orch volume ") {
		t.Errorf("orch suggests more than the recovery:\n%s", out)
	}
	f.refused("n1", "orch volume recover shop/data", "volume", "restore", "shop/data", "--yes")
	e2e.Says(t, f.on("n1", "volume", "recover", "shop/data", "--yes"),
		"of writes", "make sure that its host is off", "Recovered shop/data on n1")
	f.hasStarted(2)
	if got := files(); got != "starts" {
		t.Errorf("the recovered volume has %q", got)
	}
	running := func() int { return len(e2e.Processes(f.word)) }
	if n := running(); n != 2 {
		t.Fatalf("%d tasks run, want the old and the new one", n)
	}

	f.start("n2")
	f.eventually("the old task has stopped", func() bool { return running() == 1 })
	f.doctor("n1").Finds(`node "n2" is back with an orphaned copy`,
		"`orch volume export shop/data shop-data-n2.tar --node n2",
		"`orch volume undelete shop/data --node n2")
	e2e.Says(t, f.on("n1", "volume", "ls", "--trash"), "n2", "purged by hand", "orphaned")
	f.hasStarted(2)

	f.on("n1", "volume", "undelete", "shop/data", "--node", "n2", "--yes")
	f.eventually("the orphaned data is in use", func() bool { return files() == "starts unsaved" })
}
