package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A node with data is retired by two commands, and its services continue on that data.
func TestRetireANodeWithVolumes(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	f.join("n2", "n1", f.token("n1", "worker"))
	f.up("n1", "n1", "n2")
	playbook := `
count = 'f="$ORCH_MOUNT_%s/starts"; echo >> "$f"; echo start $(wc -l < "$f"); exec sleep ` + f.word + `'
stack("shop", services = [service(name, command = ["sh", "-c", count % name.upper()],
    mounts = [mount(name, "/data")], update = rollout(monitor = "0s")) for name in ["db", "queue"]])`
	if err := os.WriteFile(filepath.Join(f.dir, "shop.star"), []byte(playbook), 0o600); err != nil {
		t.Fatal(err)
	}
	shows := func(pattern string, args ...string) {
		t.Helper()
		f.eventually(strings.Join(args, " ")+" shows "+pattern, func() bool {
			out, _ := f.try("n1", args...)
			return regexp.MustCompile(pattern).MatchString(out)
		})
	}
	f.on("n1", "node", "drain", "n1")
	f.on("n1", "run", "shop.star")
	f.on("n1", "node", "activate", "n1")
	shows(`(?s) ok .* ok `, "volume", "ls")

	const command = "`orch node drain n2 --volumes`"
	f.refused("n1", "), used by shop/queue.1\n"+command, "node", "drain", "n2", "--wait")
	shows(command, "ps")
	shows(command, "explain", "shop/db")
	f.refused("n1", command, "doctor")
	f.refused("n2", "orch node drain n2 --volumes", "cluster", "leave")

	// The drain finishes a move that is in progress, and then does the others.
	f.on("n1", "volume", "move", "shop/queue", "-d")
	if out := f.on("n1", "node", "drain", "n2", "--volumes", "--wait"); !strings.Contains(out, "Moved shop/db to n1") {
		t.Errorf("the drain printed:\n%s", out)
	}
	shows("start 2", "logs", "shop/db")
	shows("start 2", "logs", "shop/queue")
	shows(`shop/db +n2 .*moved to node "n1"`, "volume", "ls", "--trash")
	shows(`volume.move_succeeded +shop/db`, "events")
	shows("is already on n1", "volume", "move", "shop/db", "n1")
	f.on("n2", "cluster", "leave")
}
