package hosts

import (
	"crypto/rand"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
	"orch/internal/diskspace"
	"orch/internal/testneed"
)

//orch:covers agent/image agent/runtime/docker engine/image cmd/internal/build cmd/internal/push

// smallDisk is a node whose images are on a small file system, and its developer.
type smallDisk struct {
	*developer
	node     *testhosts.Host
	registry string
}

const smallFolder = "/opt/small"

// newSmallDisk gives the first host a containerd of its own, as Docker's packages do. With the containerd store, only
// that is on the small disk. The second host is the developer's, and has a registry.
func newSmallDisk(w *world) smallDisk {
	node, laptop := w.Hosts[0], w.Hosts[1]
	d := smallDisk{&developer{world: w}, node, laptop.Addr + ":5000"}
	serve := func(h *testhosts.Host, name string, args ...string) {
		server := e2e.On(w.T, h, name, args...)
		e2e.Must(w.T, server.Start())
		go func() { _ = server.Wait() }() // ends with the host
	}
	configure := func(more string) {
		e2e.Must(w.T, os.MkdirAll(node.Path("/etc/docker"), 0o755))
		e2e.Must(w.T, os.WriteFile(node.Path("/etc/docker/daemon.json"),
			fmt.Appendf(nil, `{"insecure-registries": [%q], %s}`, d.registry, more), 0o644))
	}
	e2e.Must(w.T, os.WriteFile(laptop.Path("/tmp/registry.yml"), []byte(`version: 0.1
log: {level: error, accesslog: {disabled: true}}
storage: {filesystem: {rootdirectory: /tmp/registry}}
http: {addr: ":5000"}
`), 0o644))
	serve(laptop, "docker-registry", "serve", "/tmp/registry.yml")

	d.sh(node, "mkdir %[1]s && mount -t tmpfs -o size=400m small %[1]s", smallFolder)
	configure(`"data-root": "` + smallFolder + `/docker"`)
	e2e.Must(w.T, node.RestartDocker(w.Context()))
	if strings.Contains(d.sh(node, "docker info"), "io.containerd.snapshotter") {
		e2e.Must(w.T, node.StopDocker(w.Context()))
		serve(node, "containerd", "--config", os.DevNull, "--root", smallFolder+"/containerd", "--log-level", "fatal")
		configure(`"data-root": "/var/lib/docker/roomy", "containerd": "/run/containerd/containerd.sock"`)
		e2e.Must(w.T, node.StartDocker(w.Context()))
	}
	w.Orch(node, "cluster", "init", "--advertise", node.Addr)
	d.developer = newDeveloper(w)
	return d
}

func (d smallDisk) sh(h *testhosts.Host, format string, args ...any) string {
	d.Helper()
	out, err := e2e.On(d.T, h, "sh", "-c", fmt.Sprintf(format, args...)).CombinedOutput()
	e2e.Must(d.T, err)
	return string(out)
}

// leave resizes the disk, so that it has this many bytes free.
func (d smallDisk) leave(free uint64) {
	space, err := diskspace.Of(d.node.Path(smallFolder))
	e2e.Must(d.T, err)
	d.sh(d.node, "mount -o remount,size=%d %s", space.Used+free, smallFolder)
}

// release returns the command that deploys an image with a new layer of some MiB.
func (d smallDisk) release(n, size int, isPulled bool) []string {
	data := make([]byte, size<<20)
	_, _ = rand.Read(data) // it never fails
	d.write("app/version", data)
	image := `build("app")`
	if isPulled {
		name, docker := fmt.Sprint("localhost:5000/app:", n), "unix://"+d.Hosts[1].Docker
		e2e.Must(d.T, e2e.Command(d.T, "docker", "-H", docker, "build", "-q", "-t", name, d.dir+"/app").Run())
		d.sh(d.Hosts[1], "docker push -q %s", name)
		image = fmt.Sprintf(`"%s/app:%d"`, d.registry, n)
	}
	d.write("app.star", fmt.Appendf(nil, `stack("app", services = [service("web", image = %s, drain = "0s",
    env = {"GREETING": "hello from %d"}, stop_grace = "1s",
    update = rollout(order = "start-first", monitor = "0s"))])`, image, n))
	return []string{"deploy", "app.star", "--yes", "--timeout", "60s"}
}

func TestImagesFillADiskOnHosts(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "docker-registry")
	d := newSmallDisk(newHosts(t, testhosts.Options{Docker: true}))
	d.sh(d.node, "mkdir -p %[1]s %[2]s && mount --bind %[1]s %[2]s", smallFolder+"/logs", "/var/lib/orch/log-archive")
	d.orch("cluster", "log-archive", "--size", "0", "--yes") // it has no copies, as after a minute on a full disk
	d.orch(d.release(1, 1, true)...)
	d.orch(d.release(2, 30, false)...)
	d.orch(d.release(3, 30, true)...)

	before := d.orch("ps", "-a", "-o", "json")
	e2e.Says(t, d.orch("image", "prune", "--dry-run"), "app:1")
	require.Len(t, strings.Fields(d.sh(d.node, "docker ps -aq")), 3)
	e2e.Says(t, d.orch("image", "prune", "--yes"), "app:1")
	require.Len(t, strings.Fields(d.sh(d.node, "docker ps -aq")), 2)
	require.Equal(t, before, d.orch("ps", "-a", "-o", "json"))

	for i, isPulled := range []bool{false, true} { // each needs the room of the last release but one
		d.leave(3 << 20)
		d.Doctor(d.node).Finds("the disk of " + smallFolder)
		require.NotContains(t, d.orch(d.release(4+i, 8, isPulled)...), "no space")
	}
	e2e.Says(t, d.orch("logs", "app"), "hello from 1", "hello from 2", "hello from 3")

	d.leave(60 << 20) // enough to download the layer, but not to unpack it
	deploy := d.release(6, 50, true)
	d.refused("free in "+smallFolder, deploy...)
	d.leave(400 << 20)
	d.orch(deploy...)
	d.Doctor(d.node).Healed()
}
