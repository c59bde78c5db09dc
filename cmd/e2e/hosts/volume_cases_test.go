package hosts

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/backup agent/volume engine/backup engine/volume internal/restic

// TestVolumesOnHosts: whatever happens to tasks and nodes, a task has its data or waits for it.
func TestVolumesOnHosts(t *testing.T) {
	t.Parallel()
	newWorld(t).parts(
		part{"services that share volumes or a folder run on one node, also after an update", (*world).tiedTogether},
		part{"a managed volume gets no second writer", (*world).noSecondWriter},
		part{"a drain names its volumes, and moves them with --volumes", (*world).drainedWithVolumes},
		part{"a volume that is gone is waited for, and a copy of its name is adopted", (*world).lostAndPutBack},
		part{"an engine that joins again after a recovery is recognized by its data", (*world).rejoinedWithData},
		part{"a cluster that is restored on another host waits for its data", (*world).restoredWithoutData},
	)
}

// shop has two services with a volume each, one that mounts both, and two that share a folder of the host.
const shop = `
tag = param("tag", default = "1")

def server(name, publish, *mounts):
    return service(name, image = %q, env = {"TAG": tag}, mounts = list(mounts),
        ports = [port(8888, publish = publish)], health = health.http("/health", port = 8888, interval = "200ms"),
        stop_grace = "1s", drain = "0s", update = rollout(monitor = "0s"))

stack("shop", services = [
    server("db", %d, mount("data", "/data")),
    server("cache", %d, mount("cache", "/data")),
    server("backup", %d, mount("data", "/data", read_only = True), mount("cache", "/cache", read_only = True)),
    server("app", %d, bind("/var/srv/app", "/data")),
    server("worker", %d, bind("/var/srv/app", "/data")),
])
`

// The published ports of shop.
const (
	dbPort = 8301 + iota
	cachePort
	backupPort
	appPort
	workerPort
)

func (w *world) playbook(name, text string) string {
	w.Helper()
	path := filepath.Join(w.Dir, name+".star")
	e2e.Must(w.T, os.WriteFile(path, []byte(text), 0o644))
	return path
}

// rows waits until the task behind a published port has this content in /data/rows, after adding add to it.
func (w *world) rows(at *testhosts.Host, port int, add, want string) {
	w.Helper()
	get := func(add string) (string, bool) {
		r, err := e2e.Impatient.Get(fmt.Sprintf("http://%s:%d/file?path=/data/rows&add=%s", at.Addr, port, add))
		if err != nil {
			return "", false
		}
		defer r.Body.Close()
		text, err := io.ReadAll(r.Body)
		return string(text), err == nil && (r.StatusCode == http.StatusOK || r.StatusCode == http.StatusNotFound)
	}
	w.Eventually("the task answers", func() bool { _, ok := get(""); return ok })
	if got, _ := get(add); got != want {
		w.Fatalf("port %d has the rows %q, want %q", port, got, want)
	}
}

// hostOf returns the host on which a service of shop runs.
func (w *world) hostOf(service string) *testhosts.Host {
	w.Helper()
	var found []string
	w.Eventually(service+" has one container", func() bool {
		found = found[:0]
		for _, name := range w.Containers("shop-"+service, w.Hosts...) {
			found = append(found, name)
		}
		return len(found) == 1
	})
	return w.Hosts[slices.IndexFunc(w.Hosts, func(h *testhosts.Host) bool { return h.Name == found[0] })]
}

// refusal runs a command that must fail by itself, and say all words.
func (w *world) refusal(h *testhosts.Host, args []string, words ...string) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), e2e.Awaited)
	defer cancel()
	out, err := w.CommandFor(ctx, h, args...).CombinedOutput()
	if err == nil || ctx.Err() != nil ||
		slices.ContainsFunc(words, func(s string) bool { return !strings.Contains(string(out), s) }) {
		w.Fatalf("orch %s: %v, want a failure with %q\n%s", strings.Join(args, " "), err, words, out)
	}
}

// tells waits until ps, explain and the doctor all name a command, and checks that no database runs meanwhile.
func (w *world) tells(h *testhosts.Host, command string) {
	w.Helper()
	for _, args := range [][]string{{"ps", "shop"}, {"explain", "shop/db"}, {"doctor"}} {
		w.Eventually(fmt.Sprintf("orch %s names %s", args, command), func() bool {
			out, _ := w.Command(h, args...).CombinedOutput() // the doctor fails
			return strings.Contains(string(out), command)
		})
	}
	if running := w.Containers("shop-db", w.Hosts...); len(running) > 0 {
		w.Fatalf("the database runs without its data: %v", running)
	}
}

func (w *world) dockerOn(h *testhosts.Host, args ...string) string {
	w.Helper()
	all := append([]string{"-H", "unix://" + h.Docker}, args...)
	out, err := e2e.Command(w.T, "docker", all...).CombinedOutput()
	if err != nil {
		w.Fatalf("docker %s on %s: %v\n%s", strings.Join(args, " "), h.Name, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (w *world) tiedTogether() {
	n1 := w.Hosts[0]
	for _, h := range w.Hosts {
		e2e.Must(w.T, os.MkdirAll(h.Path("/var/srv/app"), 0o755))
	}
	path := w.playbook("shop", fmt.Sprintf(shop, e2e.Image, dbPort, cachePort, backupPort, appPort, workerPort))
	w.Orch(n1, "run", path)
	w.rows(n1, dbPort, "a", "a")
	w.rows(n1, cachePort, "c", "c")
	w.rows(n1, appPort, "f", "f")
	w.Orch(n1, "run", path, "--set", "tag=2")
	w.rows(n1, backupPort, "", "a")
	w.rows(n1, cachePort, "", "c")
	w.rows(n1, workerPort, "g", "fg")
	w.rows(n1, appPort, "", "fg")
}

func (w *world) noSecondWriter() {
	path := w.playbook("writer", fmt.Sprintf(`stack("writer", jobs = [job("w", image = %q, command = ["echo", "x"],
    mounts = [mount(volume("orch_shop_data", external = True), "/d")])])`, e2e.Image))
	w.refusal(w.Hosts[0], []string{"run", path}, "shop/data")
}

func (w *world) drainedWithVolumes() {
	for _, service := range []string{"db", "app"} {
		from := w.hostOf(service)
		via := w.But(from)[0]
		w.refusal(via, []string{"node", "drain", from.Name, "--wait"}, "--volumes")
		w.refusal(from, []string{"cluster", "leave", "-y"}, "--volumes")
		w.Orch(via, "node", "drain", from.Name, "--volumes", "--wait")
		if left := w.Containers("shop", from); len(left) > 0 {
			w.Fatalf("the drained node still runs %v", left)
		}
		w.rows(via, backupPort, "", "a")
		w.rows(via, cachePort, "", "c")
		w.rows(via, workerPort, "", "fg")
		w.Orch(via, "node", "activate", from.Name)
		if w.hostOf("app") != from && exists(from.Path("/var/srv/app/rows")) {
			break // the folder was on this node, too
		}
	}
	w.rows(w.Hosts[0], dbPort, "b", "ab")
	if trash := w.Orch(w.Hosts[0], "volume", "ls", "--trash"); !strings.Contains(trash, "shop/data") {
		w.Errorf("the old copy isn't in the trash:\n%s", trash)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func (w *world) lostAndPutBack() {
	n1, home := w.Hosts[0], w.hostOf("db")
	var volumes []struct{ ID, Place string }
	if !w.Ask(n1, &volumes, "volume", "ls", "shop") {
		w.Fatal("cannot list the volumes")
	}
	place := volumes[slices.IndexFunc(volumes, func(v struct{ ID, Place string }) bool { return v.ID == "shop/data" })]

	w.Orch(n1, "stack", "stop", "shop")
	w.Eventually("no container has the volume", func() bool {
		return w.dockerOn(home, "ps", "-aq", "--filter", "volume="+place.Place) == ""
	})
	w.refusal(home, []string{"cluster", "leave", "-y"}, `"data" of shop/backup.1 and shop/db.1`)
	w.dockerOn(home, "volume", "rm", place.Place)
	start := w.Command(n1, "stack", "start", "shop")
	e2e.Must(w.T, start.Start())
	defer func() { _, _ = start.Process.Kill(), start.Wait() }()
	w.tells(n1, "orch volume abandon shop/data")
	if events := w.Orch(n1, "events"); !strings.Contains(events, "volume.missing") {
		w.Errorf("no event says that the volume is missing:\n%s", events)
	}

	w.dockerOn(home, "volume", "create", place.Place)
	folder := w.dockerOn(home, "volume", "inspect", "-f", "{{.Mountpoint}}", place.Place)
	e2e.Must(w.T, os.WriteFile(filepath.Join(home.Path(folder), "rows"), []byte("ab"), 0o644))
	w.tells(n1, "orch volume adopt shop/data")
	w.Orch(n1, "volume", "adopt", "shop/data", "-y")
	w.rows(n1, dbPort, "", "ab")
}

func (w *world) rejoinedWithData() {
	home := w.hostOf("db")
	survivor, other := w.But(home)[0], w.But(home)[1]
	w.Kill(home, other)
	w.Eventually("the survivor knows", func() bool {
		out, _ := w.Command(survivor, "cluster", "info").CombinedOutput()
		return strings.Contains(string(out), "no leader")
	})
	w.Orch(survivor, "cluster", "recover", "--yes")
	w.Eventually("the database waits for its node", func() bool {
		out, _ := w.Command(survivor, "ps", "shop").CombinedOutput()
		return strings.Contains(string(out), "join")
	})
	token := strings.TrimSpace(w.Orch(survivor, "cluster", "token", "-q", "worker"))
	for _, h := range []*testhosts.Host{home, other} {
		w.Orch(h, "cluster", "leave", "--force", "-y")
		w.Orch(h, "join", "--token", token, "--advertise", h.Addr, survivor.Addr)
	}
	w.rows(survivor, dbPort, "c", "abc")
	w.rows(survivor, cachePort, "", "c")
	w.rows(survivor, appPort, "", "fg")
}

func (w *world) restoredWithoutData() {
	home := w.hostOf("db")
	engine := w.Hosts[slices.IndexFunc(w.Hosts, func(h *testhosts.Host) bool {
		return w.Command(h, "node", "ls").Run() == nil
	})]
	backup := filepath.Join(w.Dir, "backup.orch")
	w.Orch(engine, "cluster", "backup", backup, "--save-key", backup+".key")
	for _, h := range append(w.But(engine), engine) {
		w.Orch(h, "cluster", "leave", "--force", "-y")
	}
	w.Orch(engine, "cluster", "restore", backup, "--key", backup+".key", "--name", home.Name,
		"--advertise", engine.Addr)
	w.tells(engine, "orch volume abandon shop/data")
}
