package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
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
		return strings.Contains(f.on("n1", "ps"), `node "n2", where its volume "data" is, is down`)
	})
	f.refused("n1", held, "node", "rm", "n2")
	f.on("n1", "node", "rm", "--abandon-volumes", "n2")
	f.eventually("it starts without its data, and says so", func() bool {
		return strings.Contains(f.on("n1", "ps"), `started on an empty volume: the one on node "n2" was abandoned`)
	})
}
