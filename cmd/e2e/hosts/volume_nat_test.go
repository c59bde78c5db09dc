package hosts

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"orch/cmd/e2e"
)

const keeperText = `stack("far", services = [service("db", image = %q, stop_grace = "1s", drain = "0s",
    mounts = [mount("data", "/a"), mount(volume("theirs", external = True), "/b"), bind("/var/srv/far", "/c"),
        bind("/var/srv/far/inner", "/d")],
    ports = [port(8888, publish = 9090)], health = health.http("/health", port = 8888, interval = "200ms"),
    update = rollout(monitor = "0s"))])
`

// movesBehindNAT: a managed volume, an external one and nested folders move between two hosts behind different NATs,
// and an archive gets there and back.
func (w *world) movesBehindNAT() {
	t, lead, from, to := w.T, w.Hosts[0], w.Hosts[1], w.Hosts[2]
	w.Orch(lead, "node", "label", lead.Name, "mesh-relay=yes")
	w.Orch(lead, "node", "pause", lead.Name)
	w.Orch(lead, "node", "pause", to.Name)
	e2e.Must(t, e2e.On(w.T, from, "docker", "volume", "create", "theirs").Run())
	e2e.Must(t, os.MkdirAll(from.Path("/var/srv/far/inner"), 0o755))
	path := filepath.Join(w.Dir, "far.star")
	e2e.Must(t, os.WriteFile(path, []byte(fmt.Sprintf(keeperText, e2e.Image)), 0o644))
	w.Eventually("the node has noticed the volume", func() bool {
		out, _ := w.Command(lead, "plan", path).CombinedOutput() // it also fails if there are changes
		return !strings.Contains(string(out), "no node has it")
	})
	w.Orch(lead, "run", path)
	w.Orch(lead, "node", "activate", to.Name)
	file := func(dir, add, want string) {
		t.Helper()
		w.Eventually(dir+" has "+want, func() bool {
			text, ok := w.get(lead, "http://127.0.0.1:9090/file?path="+dir+"/rows&add="+add)
			return ok && strings.HasPrefix(text, want)
		})
	}
	mounts := []string{"/a", "/b", "/c", "/d"}
	for _, dir := range mounts {
		file(dir, "in"+dir, "in"+dir)
	}
	archive := filepath.Join(w.Dir, "theirs.tar")
	w.Orch(lead, "volume", "export", "far/theirs", archive)
	w.Eventually("all nodes are up", func() bool { return w.states(lead)["up"] == 3 })

	// A folder with other content stays as it is, and the failed move leaves nothing behind.
	e2e.Must(t, os.MkdirAll(to.Path("/var/srv/far/other"), 0o755))
	out, err := w.Command(lead, "volume", "move", "far/data", to.Name).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "/var/srv/far on the target is not empty") {
		t.Fatalf("the move to a folder with content: %v\n%s", err, out)
	}
	w.Eventually("the target has no volumes", func() bool {
		out, err := e2e.On(w.T, to, "docker", "volume", "ls", "-q").Output()
		return err == nil && len(out) == 0
	})
	e2e.Must(t, os.Remove(to.Path("/var/srv/far/other")))

	w.Orch(lead, "volume", "move", "far/data", to.Name)
	for _, dir := range mounts {
		file(dir, "", "in"+dir)
	}
	if got := w.Containers("far", to); len(got) != 1 {
		t.Errorf("the target runs %v", got)
	}
	e2e.Says(t, e2e.Read(t, from.Path("/var/srv/far/inner/rows")), "in/d")

	w.Orch(lead, "volume", "import", "far/data", archive, "--yes")
	file("/a", "", "in/b")
	out, err = w.Command(lead, "volume", "import", "far//var/srv/far", archive, "--yes").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "tar -x") {
		t.Errorf("the import into a folder: %v\n%s", err, out)
	}
}
