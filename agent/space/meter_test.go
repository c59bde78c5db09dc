package space

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/procfs"
	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/diskspace"
)

const mib = 1 << 20

type runtime struct {
	places map[string][]task.Place // by task
	err    error
}

func (*runtime) Name() string { return api.RuntimeDocker }

func (r *runtime) Places(_ context.Context, t *task.Task) ([]task.Place, error) {
	return r.places[t.ID], r.err
}

func write(t testing.TB, path string, size int) {
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	content := make([]byte, size)
	for i := range content {
		content[i] = byte(i * i >> 3) // a file system may not store zeros
	}
	require.NoError(t, os.WriteFile(path, content, 0o600))
}

func newTask(id string) *task.Task {
	return &task.Task{ID: id, Stack: "shop", Service: "web", Spec: &api.TaskSpec{
		Runtime: api.RuntimeDocker, Mounts: []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}},
	}}
}

// settle does what Run would after a sample, and returns the next sample.
func settle(t *testing.T, m *Meter, tasks ...*task.Task) []Disk {
	m.survey(tasks, time.Now())
	m.locate(t.Context())
	m.measure(t.Context())
	disks, _ := m.survey(tasks, time.Now())
	return disks
}

func TestTasksAreMeasured(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/orch/file", 1)
	write(t, dir+"/layer/tmp/file", 3*mib)
	write(t, dir+"/logs/log", mib)
	write(t, dir+"/logs/log.1", mib)
	write(t, dir+"/logs/config", mib)
	write(t, dir+"/data/file", 5*mib)
	volume := task.Place{Kind: api.ConsumerVolume, Path: dir + "/data", Target: "/data"}
	r := &runtime{err: errors.New("Docker is down"), places: map[string][]task.Place{
		"shop/web.1#1": {
			{Kind: api.ConsumerLayer, Path: dir + "/layer"}, {Kind: api.ConsumerLog, Path: dir + "/logs/log"}, volume,
			{Kind: api.ConsumerVolume, Path: dir, Target: "/host"},
			{Kind: api.ConsumerVolume, Path: dir + "/orch/file", Target: "/socket"},
		},
		"shop/web.1#1/sidecar#1": {volume},
		"shop/web.2#1":           {volume},
	}}
	m := New(Config{Dir: dir + "/orch", Runtimes: []Runtime{r}, Logger: slog.New(slog.DiscardHandler)})
	tasks := []*task.Task{newTask("shop/web.1#1"), newTask("shop/web.1#1/sidecar#1"), newTask("shop/web.2#1")}

	disks := settle(t, m, tasks...)
	require.Len(t, disks, 1, "orch's own disk needs no runtime")
	require.False(t, disks[0].IsMeasured)

	r.err = nil
	disks = settle(t, m, tasks...)
	require.True(t, disks[0].IsMeasured)
	sizes := map[string]uint64{}
	for _, c := range disks[0].Consumers {
		sizes[c.Kind+" "+c.Name] += c.Amount / mib
	}
	require.Equal(t, map[string]uint64{"layer shop/web.1#1": 3, "log shop/web.1#1": 2, "volume shop/data": 5}, sizes)
	spaces := m.Tasks()
	require.EqualValues(t, 5, spaces["shop/web.1#1"].Volumes/mib)
	require.EqualValues(t, 3, spaces["shop/web.1#1"].GetLayer()/mib)
	require.Nil(t, spaces["shop/web.2#1"].Layer)

	require.Len(t, settle(t, m, tasks[2])[0].Consumers, 1)
}

func TestWhenAPlaceIsMeasuredAgain(t *testing.T) {
	then := time.Unix(1000, 0)
	before := diskspace.Space{Used: 50 << 30, Free: 50 << 30, Inodes: 1e7, InodesUsed: 1e6}
	p := &place{last: &measurement{at: then, cost: 4 * time.Second, disk: before}}
	grown, moreFiles, full := before, before, before
	grown.Used += mib
	moreFiles.InodesUsed += leastInodes
	full.Used, full.Free = 99<<30, 1<<30
	for _, c := range []struct {
		disk  diskspace.Space
		after time.Duration
		want  bool
	}{
		{before, 100 * time.Hour, false},
		{grown, time.Hour, false},
		{grown, 2 * time.Hour, true},
		{moreFiles, 2 * time.Hour, true},
		{full, time.Minute, false},
		{full, 4 * time.Minute, true},
	} {
		require.Equal(t, c.want, p.isOutdated(c.disk, then.Add(c.after)), "%+v", c)
	}
}

func TestLinksAndHolesCountNothing(t *testing.T) {
	dir := t.TempDir()
	write(t, dir+"/outside/file", 8*mib)
	write(t, dir+"/in/a/b/file", 2*mib)
	write(t, dir+"/in/sparse", 0)
	require.NoError(t, os.Truncate(dir+"/in/sparse", 1<<30))
	require.NoError(t, os.Link(dir+"/in/a/b/file", dir+"/in/again"))
	require.NoError(t, os.Symlink(dir+"/outside", dir+"/in/link"))
	require.EqualValues(t, 2, sizeOfFolder(t.Context(), dir+"/in").bytes/mib)
	require.Zero(t, sizeOfFolder(t.Context(), dir+"/missing"))
}

func TestDisksOfPaths(t *testing.T) {
	mount := func(device, point, kind string) *procfs.MountInfo {
		return &procfs.MountInfo{MajorMinorVer: device, MountPoint: point, FSType: kind}
	}
	table := mountTable{
		mount("8:1", "/", "ext4"), mount("8:17", "/absent/a", "xfs"), mount("8:17", "/absent/bound", "xfs"),
		mount("0:50", "/absent/a/share", "nfs4"), mount("8:33", "/absent/x", "ext4"),
		mount("8:49", "/absent/x", "ext4"), mount("8:33", "/absent/visible", "ext4"),
	}
	for path, want := range map[string]string{
		"/absent/ab":           "/ true",
		"/absent/bound/data":   "/absent/a true",
		"/absent/a/share/data": "/absent/a/share false",
		"/absent/visible":      "/absent/visible true",
	} {
		point, isLocal := table.diskOf(path)
		require.Equal(t, want, fmt.Sprint(point, " ", isLocal))
	}
}

// BenchmarkFolder measures a folder of empty files beside du.
func BenchmarkFolder(b *testing.B) {
	for _, files := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint(files), func(b *testing.B) {
			dir := b.TempDir()
			for i := range files {
				write(b, fmt.Sprintf("%s/%d/%d", dir, i/1000, i), 0)
			}
			began := time.Now()
			require.NoError(b, exec.CommandContext(b.Context(), "du", "-sx", dir).Run())
			du := time.Since(began)
			for b.Loop() {
				require.EqualValues(b, files+files/1000, sizeOfFolder(b.Context(), dir).files)
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N)/float64(du), "x-du")
		})
	}
}
