package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

// A node that holds a service's data is not removed by accident. If it is lost, the service waits, and starts on an
// empty volume only after --abandon-volumes.
func TestNodeWithVolumesLeaves(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	f.join("n2", "n1", f.token("n1", "worker"))
	f.join("n3", "n1", f.token("n1", "worker"))
	f.up("n1", "n1", "n2", "n3")
	f.on("n1", "node", "label", "n2", "data=yes")
	playbook := `
db = service("db", command = ["sleep", "` + f.word + `"], mounts = [mount("data", "/tmp/orch-test-volume")],
    env = {"DATA": "$ORCH_MOUNT_DATA"},  # without root, the volume is only there
    constraints = ["node.labels.data == yes"], reschedule_after = "0s", update = rollout(monitor = "0s"))
stack("shop", services = [db])`
	if err := os.WriteFile(filepath.Join(f.dir, "db.star"), []byte(playbook), 0o600); err != nil {
		t.Fatal(err)
	}
	f.on("n1", "run", "db.star")
	f.on("n1", "node", "label", "n3", "data=yes")

	elsewhere := filepath.Join(f.dir, "elsewhere.star")
	playbook = strings.ReplaceAll(playbook, "data == yes", "data == no")
	if err := os.WriteFile(elsewhere, []byte(playbook), 0o600); err != nil {
		t.Fatal(err)
	}
	f.refused("n1", `volume "data" of shop/db.1 is on node "n2", which fails`, "run", elsewhere)

	held := `node "n2" holds data that would be lost to the cluster: volume "data" of shop/db.1`
	f.refused("n2", held, "cluster", "leave")
	f.refused("n1", held, "node", "rm", "--force", "n2")

	f.on("n2", "cluster", "leave", "--force")
	f.eventually("it waits for its node", func() bool {
		return strings.Contains(f.on("n1", "ps"), `node "n2", which holds volume "shop/data", is down`)
	})
	f.doctor("n1").Finds("service shop/db: it has no ready task", `node "n2"`)
	f.refused("n1", held, "node", "rm", "n2")
	f.on("n1", "node", "rm", "--abandon-volumes", "n2")
	f.eventually("it starts without its data, and says so", func() bool {
		return strings.Contains(f.on("n1", "ps"), `started on an empty volume: the one on node "n2" was abandoned`)
	})
	f.doctor("n1").Healed()
}

// A host that left by force can't come back as the node that it was. The advice leads to a new node with its data.
func TestRejoinAfterForcedLeave(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	token := f.token("n1", "worker")
	f.join("n2", "n1", token)
	f.up("n1", "n1", "n2")
	f.runDatabase("n2")
	f.hasStarted(1)
	const advice = "under another name"
	e2e.Says(t, f.on("n2", "cluster", "leave", "--force"), "volumes stay", advice)
	f.eventually("it is down", func() bool { return strings.Contains(f.on("n1", "node", "ls"), " down ") })
	f.doctor("n1").Finds(advice)
	f.refused("n1", advice, "node", "rm", "n2")
	join := []string{"join", "--advertise", f.address["n2"], "--token", token, f.address["n1"], "--name"}
	f.refused("n2", "name= in an inventory", append(join, "n2")...)
	f.on("n2", append(join, "again")...)
	f.on("n1", "node", "label", "again", "data=yes")
	f.hasStarted(2)
	f.on("n1", "node", "rm", "n2")
	f.doctor("n1").Healed()
}

// runDatabase runs a service on a node, which notes each of its starts in its volume.
func (f *fleet) runDatabase(node string) {
	f.Helper()
	f.on("n1", "node", "label", node, "data=yes")
	playbook := `
db = service("db", command = ["sh", "-c", 'echo start >> "$ORCH_MOUNT_DATA/starts"; exec sleep ` + f.word + `'],
    mounts = [mount("data", "/tmp/orch-test-restore")], constraints = ["node.labels.data == yes"],
    update = rollout(monitor = "0s"), stop_grace = "0s")
stack("shop", services = [db])`
	e2e.Must(f.T, os.WriteFile(filepath.Join(f.dir, "db.star"), []byte(playbook), 0o600))
	f.on("n1", "run", "db.star")
}

// hasStarted waits until the database runs on data that has seen a number of starts.
func (f *fleet) hasStarted(times int) {
	f.Helper()
	f.eventually("the database runs on its data", func() bool {
		out, _ := f.try("n1", "exec", "shop/db", "sh", "-c", `cat "$ORCH_MOUNT_DATA/starts"`)
		return strings.Count(out, "start\n") == times
	})
}

// After a restore on a fresh host, the database waits. It starts once the host has its data.
func TestRestoreWithoutTheVolume(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	f.runDatabase("n1")
	f.hasStarted(1)
	f.on("n1", "cluster", "backup", "b.orch", "--save-key", "b.recovery-key")
	restore := func() {
		f.on("n1", "cluster", "restore", "b.orch", "--name", "n1", "--advertise", f.address["n1"])
		f.on("n1", "node", "label", "n1", "data=yes")
	}
	f.on("n1", "cluster", "leave", "--force", "--yes")
	disk := filepath.Join(f.dir, "disk")
	e2e.Must(t, os.Rename(f.home("n1"), disk))
	restore()
	f.eventually("it waits", func() bool { return strings.Contains(f.on("n1", "ps"), "orch volume abandon shop/data") })
	e2e.Says(t, f.on("n1", "volume", "ls"), "stranded")
	f.doctor("n1").Finds("orch volume abandon shop/data")

	f.on("n1", "cluster", "leave", "--force", "--yes")
	e2e.Must(t, os.RemoveAll(f.home("n1")))
	e2e.Must(t, os.Rename(disk, f.home("n1")))
	restore()
	f.hasStarted(2)
	f.doctor("n1").Healed()
}
