package localcopy

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// run runs a store in a bubble while a test lasts, with these rows as its orders.
func run(t *testing.T, s *Store, rows ...*api.Volume) {
	s.Orders = func() (*api.VolumeOrders, <-chan struct{}) { return &api.VolumeOrders{Volumes: rows}, nil }
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { s.Run(ctx); close(done) }()
	t.Cleanup(func() { cancel(); <-done })
	synctest.Wait()
}

func filled(t *testing.T, s *Store, name, from string) Copy {
	c := copyFor(t, s, name, from)
	write(t, c.To+"/f", nil)
	return c
}

func TestCopiesAreDeletedWhenNobodyNeedsThem(t *testing.T) {
	dir := mount(t, "tmpfs", "8m")
	synctest.Test(t, func(t *testing.T) {
		s := newStore(dir)
		kept, moved, busy := filled(t, s, "kept", dir), filled(t, s, "moved", dir), filled(t, s, "busy", dir)
		rowless := filled(t, s, "rowless", dir)
		info, err := os.Stat(s.Dir)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o700), info.Mode().Perm())
		run(t, s, rowOf("kept"), &api.Volume{Id: "shop/moved", NodeId: "n2"})
		s.Release(rowOf("kept"))
		s.Release(rowOf("moved"))
		s.Release(rowOf("rowless"))
		synctest.Wait()
		require.DirExists(t, kept.To)
		require.NoDirExists(t, moved.To)
		require.NoDirExists(t, rowless.To)

		write(t, dir+"/filler", make([]byte, 7<<20))
		time.Sleep(tidyInterval)
		synctest.Wait()
		require.NoDirExists(t, kept.To)
		require.DirExists(t, busy.To)
		left, err := os.ReadDir(s.Dir)
		require.NoError(t, err)
		require.Len(t, left, 1)
	})
}

func TestCopiesOfAnEarlierAgent(t *testing.T) {
	dir := mount(t, "tmpfs", "8m")
	synctest.Test(t, func(t *testing.T) {
		old, recent := filled(t, newStore(dir), "old", dir), filled(t, newStore(dir), "recent", dir)
		then := time.Now().Add(-maxIdle - time.Second)
		require.NoError(t, os.Chtimes(filepath.Dir(old.To), then, then))
		write(t, dir+"/filler", make([]byte, 7<<20))
		run(t, newStore(dir), rowOf("old"), rowOf("recent"))
		require.NoDirExists(t, old.To)
		require.DirExists(t, recent.To, "its backup may continue")
		time.Sleep(resumeTimeout + tidyInterval)
		synctest.Wait()
		require.NoDirExists(t, recent.To)
	})
}

func TestTheCopyOfADockerVolumeIsClonedBesideIt(t *testing.T) {
	disk, s := mount(t, "xfs", "320m"), newStore(t.TempDir())
	write(t, disk+"/first/_data/f", []byte("first"))
	write(t, disk+"/second/_data/f", []byte("second"))
	first := copyFor(t, s, "data", disk+"/first/_data")
	require.Equal(t, disk+"/first", filepath.Dir(filepath.Dir(first.To)))
	require.Equal(t, first.To, copyFor(t, s, "data", first.From).To)
	stats, err := first.Finish(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, len("first"), stats.Cloned)

	second := copyFor(t, s, "data", disk+"/second/_data") // the next generation
	require.Equal(t, disk+"/second", filepath.Dir(filepath.Dir(second.To)))
	s.Release(rowOf("data"))
	require.True(t, s.makeRoom(t.Context()))
	left, err := filepath.Glob(disk + "/*/*")
	require.NoError(t, err)
	require.Equal(t, []string{first.From, second.From}, left)
	require.Equal(t, "first", read(t, first.From+"/f"))

	require.Equal(t, s.Dir, filepath.Dir(filepath.Dir(copyFor(t, s, "folder", disk+"/first").To)))
}
