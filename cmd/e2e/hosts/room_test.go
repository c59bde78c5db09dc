package hosts

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/history"
	"orch/agent/history/historytest"
	"orch/cmd/e2e"
	"orch/engine/api"
	"orch/internal/span"
	"orch/internal/testneed"
)

//orch:covers agent/space agent/forecast agent/history agent/shortages.go

// Doctor names what fills a real disk, with bytes or with files, and its advice makes room.
func TestRoomOnAHost(t *testing.T) {
	t.Parallel()
	testneed.Programs(t, "busybox", "mkfs.ext4")
	w := newDockerHosts(t, 1)
	h := w.Hosts[0]
	e2e.Must(t, h.StopDocker(t.Context()))
	w.shellOn(h, `small() { mkfs.ext4 -q -m 0 -N $4 /tmp/$3 $2; mkdir -p $1; mount -o loop /tmp/$3 $1; }
		small /var/lib/docker 300M docker.img 20000; small /var/srv/data 100M data.img 1000`)
	e2e.Must(t, h.StartDocker(t.Context()))
	w.Orch(h, "cluster", "init", "--advertise", h.Addr)
	image := filepath.Join(w.Dir, "busybox.tar")
	const pack = `b=$(command -v busybox); tar -chf "$0" $b $(ldd $b | grep -o '/[^ ]*')`
	e2e.Must(t, e2e.Command(t, "sh", "-c", pack, image).Run())
	w.dockerOn(h, "import", image, "busybox:1")
	w.Orch(h, "run", w.playbook("shop", `
stack("shop", services = [service("web", image = "busybox:1", command = ["busybox", "sleep", "1d"], stop_grace = "1s",
    mounts = [bind("/var/srv/data", "/data")], update = rollout(monitor = "0s"))])`))
	inTask := func(script string) { w.Orch(h, "exec", "shop/web", "busybox", "sh", "-c", script) }
	var said string
	doctorSays := func(text string) {
		t.Helper()
		w.Eventually("doctor says "+text, func() bool {
			out, _ := w.Command(h, "doctor").CombinedOutput()
			said = strings.Join(strings.Fields(string(out)), " ")
			return strings.Contains(said, text)
		})
	}
	doctorForgets := func(text string) {
		t.Helper()
		w.Eventually("doctor no longer says "+text, func() bool {
			out, err := w.Command(h, "doctor").CombinedOutput()
			return err == nil && !strings.Contains(strings.Join(strings.Fields(string(out)), " "), text)
		})
	}

	inTask("busybox dd if=/dev/zero of=/filler bs=1M count=262")
	doctorSays("the layer of task shop/web.1#1 takes 262 MiB")
	e2e.Says(t, said, "the disk of /var/lib/docker is nearly full")
	require.Regexp(t, `shop/web.1#1 .* 262M `, w.Orch(h, "top", "--sort", "disk"))
	w.Orch(h, "service", "restart", "shop/web")
	doctorSays("the layer of the ended task shop/web.1#1")
	advised := regexp.MustCompile("docker container prune [^`]*").FindString(said)
	w.shellOn(h, "yes | "+advised)
	doctorForgets("nearly full")

	// A restart stops the old task first, because it writes to a folder. On a full disk, neither could start again.
	running := w.dockerOn(h, "ps", "-q")
	w.shellOn(h, "cat /dev/zero >/var/lib/docker/filler || true")
	out, err := w.Command(h, "service", "restart", "shop/web").CombinedOutput()
	require.Error(t, err, "%s", out)
	e2e.Says(t, string(out), "the disk of /var/lib/docker is full")
	require.Equal(t, running, w.dockerOn(h, "ps", "-q"))
	w.shellOn(h, "rm /var/lib/docker/filler")
	w.Orch(h, "service", "restart", "shop/web")

	inTask("cd /data; i=0; while busybox touch $i; do i=$((i+1)); done 2>&-")
	doctorSays("the folder /var/srv/data of shop/web takes")
	e2e.Says(t, said, "the disk of /var/srv/data has no inodes left")
	inTask("busybox rm /data/[0-9]*; busybox dd if=/dev/zero of=/data/db bs=1M count=60")
	doctorForgets("inodes")

	w.Kill(h)
	dir := h.Path("/var/lib/orch/usage-history")
	e2e.Must(t, os.RemoveAll(dir))
	fillWithGrowth(dir)
	w.Start(h)
	doctorSays("the folder /var/srv/data of shop/web has grown by")
	e2e.Says(t, said, "the disk of /var/srv/data will be full in about 5d")
	w.Orch(h, "doctor") // it is only a note

	w.Kill(h)
	w.Start(h)
	doctorSays("will be full")
	inTask("busybox rm /data/db")
	doctorForgets("will be full")

	w.Orch(h, "cluster", "leave", "--force", "--yes")
	require.NoDirExists(t, dir)
}

// fillWithGrowth writes the history of a folder that has grown by 6 MiB on each of five days, and now has 60 MiB.
func fillWithGrowth(dir string) {
	const mib = 1 << 20
	now := time.Now()
	historytest.Fill(dir, now.Add(-5*span.Day), now, func(t time.Time) *history.Sample {
		used := uint64((60 - 6*now.Sub(t).Hours()/24) * mib)
		folder := &api.Consumer{Kind: api.ConsumerVolume, Service: "shop/web", Name: "/var/srv/data", Amount: used}
		return &history.Sample{CPUsTotal: 1, MemoryTotal: 1 << 30, Disks: []*api.DiskPoint{
			{Path: "/var/srv/data", Used: used, Total: 92 * mib, Consumers: []*api.Consumer{folder}},
		}}
	})
}
