package localcopy

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"orch/agent/backup/freeze"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/child"
	"orch/internal/testneed"
)

func TestMain(m *testing.M) {
	child.Dispatch(child.Table{child.LocalCopy: Main})
	os.Exit(m.Run())
}

// writer is a runtime with one task, and the Freezer of that.
type writer struct {
	freeze, thaw func() // what the task does just before and after a pause; may be nil
	escapes      bool   // it doesn't stay frozen
}

func (w *writer) Name() string                                           { return "fake" }
func (w *writer) Inspect(context.Context, string) (task.Observed, error) { return task.Observed{}, nil }

func (w *writer) Freeze(context.Context, string) error {
	if w.freeze != nil {
		w.freeze()
	}
	return nil
}

func (w *writer) Thaw(context.Context, string) (bool, error) {
	if w.thaw != nil {
		w.thaw()
	}
	return !w.escapes, nil
}

func (w *writer) FreezeWriters(ctx context.Context, _ *api.Volume, maxPause time.Duration) (*freeze.Pause, error) {
	f := freeze.New([]freeze.Runtime{w}, nil, slog.Default())
	return f.Freeze(ctx, []freeze.Task{{Runtime: "fake", ID: "shop/db.1#1"}}, maxPause, func() {})
}

func rowOf(name string) *api.Volume { return &api.Volume{Id: "shop/" + name, NodeId: "n1"} }

func write(t testing.TB, path string, data []byte) {
	require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o644)))
}

func read(t testing.TB, path string) string {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

func newStore(dir string) *Store {
	return &Store{Dir: dir + "/snapshots", NodeID: "n1", Logger: slog.Default()}
}

func copyFor(t testing.TB, s *Store, name, from string) Copy {
	c, err := s.For(rowOf(name), from)
	require.NoError(t, err)
	return c
}

// mount returns a new file system, or skips the test.
func mount(t testing.TB, kind, size string) string {
	testneed.Root(t)
	dir := t.TempDir()
	args := []string{"-t", kind, "-o", "size=" + size, kind, dir}
	if kind != "tmpfs" {
		image := t.TempDir() + "/image"
		testneed.Programs(t, "mkfs."+kind)
		require.NoError(t, exec.Command("sh", "-c", `truncate -s $1 $2 && mkfs.$0 -q $2`, kind, size, image).Run())
		args = []string{"-o", "loop", image, dir}
	}
	out, err := exec.Command("mount", args...).CombinedOutput()
	testneed.Machine(t, "a kernel that lets it mount "+kind+": "+string(out), err == nil)
	t.Cleanup(func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return dir
}

func TestALocalCopyHasTheMomentOfThePause(t *testing.T) {
	for _, durable := range []bool{false, true} {
		from := t.TempDir()
		write(t, from+"/deleted", nil)
		write(t, from+"/mapped", []byte("one"))
		f, err := os.OpenFile(from+"/mapped", os.O_RDWR, 0)
		require.NoError(t, err)
		defer f.Close()
		mapping, err := unix.Mmap(int(f.Fd()), 0, 3, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		require.NoError(t, err)
		defer unix.Munmap(mapping)
		copy(mapping, "two")
		w := &writer{
			freeze: func() { copy(mapping, "six"); os.Remove(from + "/deleted") },
			thaw:   func() { copy(mapping, "ten") },
		}
		c := copyFor(t, newStore(t.TempDir()), "data", from)
		c.Durable = durable
		require.ErrorContains(t, c.Check(), "incomplete")

		taken, err := Taker{w}.Take(t.Context(), rowOf("data"), c, time.Hour)
		require.NoError(t, err)
		require.Equal(t, "six", read(t, c.To+"/mapped"))
		require.NoFileExists(t, c.To+"/deleted")
		require.Equal(t, []uint64{3, 1}, []uint64{taken.Size, taken.Files})
		require.NoError(t, c.Check())

		require.NoError(t, c.Warm(t.Context()))
		require.ErrorContains(t, c.Check(), "incomplete")
		_, err = c.Finish(t.Context())
		require.NoError(t, err)
		require.Equal(t, "ten", read(t, c.To+"/mapped"))
		require.NoError(t, c.Check())
		write(t, c.mark(), []byte("boot earlier"))
		require.ErrorContains(t, c.Check(), "the host has restarted")
	}
}

func TestALocalCopyFailsWithItsPause(t *testing.T) {
	from := t.TempDir()
	c := copyFor(t, newStore(t.TempDir()), "data", from)
	_, err := Taker{&writer{escapes: true}}.Take(t.Context(), rowOf("data"), c, time.Hour)
	require.ErrorContains(t, err, "did not stay frozen")
	require.Error(t, c.Check())

	// The last pass hangs, as it waits for the lock of its memory.
	locked, err := os.Open(c.Memory + "/hashes")
	require.NoError(t, err)
	defer locked.Close()
	w := &writer{freeze: func() { _ = unix.Flock(int(locked.Fd()), unix.LOCK_EX) }}
	_, err = Taker{w}.Take(t.Context(), rowOf("data"), c, 50*time.Millisecond)
	require.EqualError(t, err, "cannot take a snapshot of volume shop/data: the tasks were thawed after max_pause "+
		`(50ms), before the last changes were copied: raise max_pause, or use consistency = "stop" or dump(...)`)
	require.Error(t, c.Check())
}

func TestAFileThatCannotBeReadFailsTheLocalCopy(t *testing.T) {
	if os.Geteuid() == 0 {
		cmd := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$")
		cmd.Dir, cmd.Env = "/", []string{"TMPDIR=/tmp"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	from := t.TempDir()
	c := copyFor(t, newStore(t.TempDir()), "data", from)
	w := &writer{freeze: func() { _ = os.WriteFile(from+"/secret", []byte("x"), 0) }}
	for range 2 { // in the last pass, and in the first
		_, err := Taker{w}.Take(t.Context(), rowOf("data"), c, time.Hour)
		require.ErrorContains(t, err, `cannot read "`+from+`/secret": permission denied`)
	}
}

func TestALocalCopyLeavesRoom(t *testing.T) {
	from, other, s := t.TempDir(), t.TempDir(), newStore(mount(t, "tmpfs", "64m"))
	write(t, from+"/f", make([]byte, 32<<20))
	write(t, other+"/f", make([]byte, 32<<20))
	c, second := copyFor(t, s, "data", from), copyFor(t, s, "other", other)
	require.NoError(t, c.Warm(t.Context()))
	require.NoError(t, c.Warm(t.Context()), "what it has counts")

	err := second.Warm(t.Context())
	require.ErrorContains(t, err, "has no room for the snapshot: it needs 32")
	require.ErrorContains(t, err, `consistency = "live", or dump(...)`)
	require.NoFileExists(t, second.To+"/f")
	s.Release(rowOf("data"))
	require.NoError(t, second.Warm(t.Context()), "an idle copy gives way")

	write(t, other+"/grown", make([]byte, 32<<20))
	_, err = second.Finish(t.Context())
	require.ErrorContains(t, err, "is left to tasks")
}

func TestPassesAreRepeatedWhileTheyGetShorter(t *testing.T) {
	read := Stats{Read: 1}
	require.True(t, isWorthRepeating(read, time.Minute, 0))
	require.True(t, isWorthRepeating(Stats{Cloned: 1}, time.Second, time.Minute))
	require.False(t, isWorthRepeating(read, 50*time.Second, time.Minute))
	require.False(t, isWorthRepeating(read, quickPass, 0))
	require.False(t, isWorthRepeating(Stats{}, time.Minute, 0))
}
