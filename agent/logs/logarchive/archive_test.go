package logarchive_test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/logs/logarchive"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/diskspace"
	"orch/internal/wake"
)

type source func(emit func(task.Line) error) error

func (s source) Logs(_ context.Context, _ string, _ task.LogOptions, emit func(task.Line) error) error {
	return s(emit)
}

// requests is a log of n lines, one per second.
func requests(n int) source {
	return func(emit func(task.Line) error) (err error) {
		l := task.Line{Stream: "stdout"}
		for i := 0; i < n && err == nil; i++ {
			l.Time = time.Unix(int64(i), 0)
			l.Text = fmt.Appendf(l.Text[:0], "%d level=info method=GET path=/items/%d status=200 request=%x",
				i, i*7919%1000, uint64(i)*0x9e3779b97f4a7c15)
			err = emit(l)
		}
		return err
	}
}

// rig is an archive on a disk of 1,000 MiB.
type rig struct {
	testing.TB
	*logarchive.Archive
	dir         string
	free, ahead atomic.Int64 // bytes, apart from the logs; how far the clock is wrong
}

func newRig(t testing.TB) *rig {
	r := &rig{TB: t, dir: filepath.Join(t.TempDir(), "logs")}
	r.free.Store(500 << 20)
	r.restart()
	return r
}

func (r *rig) restart() {
	r.Archive = logarchive.Open(logarchive.Config{
		Dir: r.dir, Size: 1 << 30, Logger: slog.New(slog.DiscardHandler),
		Now: func() time.Time { return time.Now().Add(time.Duration(r.ahead.Load())) },
		Disk: func() (diskspace.Space, error) {
			return diskspace.Space{Size: 1000 << 20, Free: uint64(int(r.free.Load()) - 4096*len(r.files()))}, nil
		},
	})
}

func (r *rig) files() []string {
	all, _ := filepath.Glob(filepath.Join(r.dir, "*.*"))
	return all
}

func attempt(n int) logarchive.Task {
	return logarchive.Task{Key: logarchive.Key{ID: fmt.Sprint("s/web.1#", n), Created: int64(n)}}
}

func (r *rig) save(t logarchive.Task, from source) error {
	require.NoError(r.TB, r.Expect(t))
	defer r.Forget(t.Key)
	return r.Save(r.Context(), t, from, -1)
}

func (r *rig) read(n int, opt task.LogOptions) (all []task.Line, err error) {
	err = r.Read(r.Context(), r.Archive.Log(attempt(n).Key), opt, func(l task.Line) error {
		l.Text = append([]byte{}, l.Text...)
		all = append(all, l)
		return nil
	})
	return all, err
}

// keeps checks which attempts are listed, and that no other file is left.
func (r *rig) keeps(want ...int64) {
	r.Helper()
	var got []int64
	for _, t := range r.List(&api.LogsQuery{Of: "s"}) {
		got = append(got, t.Created)
	}
	require.ElementsMatch(r.TB, want, got)
	require.Len(r.TB, r.files(), len(want))
}

func TestLinesComeBackUnchanged(t *testing.T) {
	r := newRig(t)
	var lines []task.Line
	for i, text := range []string{"", " a  b\r", "\x00\xff\x1b[31m", strings.Repeat("x", 1<<20), "1 stdout last"} {
		at := time.Unix([]int64{10, 30, 5, 20, 21}[i], 7) // the clock jumps
		lines = append(lines, task.Line{Stream: []string{"stdout", "stderr"}[i%2], Time: at, Text: []byte(text)})
	}
	require.NoError(t, r.save(attempt(1), func(emit func(task.Line) error) error {
		for _, l := range lines {
			require.NoError(t, emit(l))
		}
		return nil
	}))
	r.restart()
	for opt, want := range map[task.LogOptions][]task.Line{
		{Tail: -1}: lines, {Tail: 9}: lines, {Tail: 2}: lines[3:], {Tail: 0}: nil,
		{Tail: -1, Since: time.Unix(30, 7)}: lines[1:2], {Tail: -1, Since: time.Unix(30, 8)}: nil,
	} {
		got, err := r.read(1, opt)
		require.NoError(t, err)
		require.Equal(t, want, got, "%v", opt)
	}
	require.NoError(t, r.Expect(attempt(2)))
	require.NoError(t, filepath.Walk(r.dir, func(path string, info fs.FileInfo, err error) error {
		require.Zero(t, info.Mode()&0o077, path)
		return err
	}))
}

func TestCrashAndDamage(t *testing.T) {
	r := newRig(t)
	for n := 1; n <= 4; n++ {
		require.NoError(t, r.save(attempt(n), requests(5000)))
	}
	crashed := t.TempDir()
	require.ErrorIs(t, r.save(attempt(5), func(emit func(task.Line) error) error {
		require.NoError(t, requests(5000)(emit))
		require.NoError(t, os.CopyFS(crashed, os.DirFS(r.dir)))
		return io.ErrUnexpectedEOF
	}), io.ErrUnexpectedEOF)
	r.keeps(1, 2, 3, 4)

	r.dir = crashed
	for i, damage := range []func(b []byte) []byte{
		func(b []byte) []byte { return b[:20] },
		func(b []byte) []byte { return b[:len(b)/2] },
		func(b []byte) []byte { b[len(b)*3/4] ^= 1; return b },
		func(b []byte) []byte { return b[:1024] },
	} {
		paths, _ := filepath.Glob(filepath.Join(r.dir, fmt.Sprint(i+1, "-*")))
		b, err := os.ReadFile(paths[0])
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(paths[0], damage(b), 0o600))
	}
	r.restart()
	require.NoError(t, r.Save(t.Context(), attempt(5), requests(1), -1))
	r.keeps(2, 3, 4, 5)
	for n := 2; n <= 4; n++ {
		lines, err := r.read(n, task.LogOptions{Tail: -1})
		require.ErrorContains(t, err, "damaged")
		require.Equal(t, n < 4, len(lines) > 1000, "the lines before the damage")
	}
}

func TestOldestLogsMakeRoom(t *testing.T) {
	r := newRig(t)
	r.Resize(4 * 4096)
	for n := 0; n <= 4; n++ {
		require.NoError(t, r.save(attempt(n), requests(1)))
	}
	require.ErrorContains(t, r.save(attempt(5), requests(500)), "a quarter of the archive")
	r.keeps(1, 2, 3, 4)

	r.restart()
	r.free.Store(100<<20 + 2*4096)
	require.NoError(t, r.save(attempt(6), requests(1)))
	r.keeps(4, 6)
	require.ErrorContains(t, r.save(attempt(7), func(emit func(task.Line) error) error {
		r.free.Store(40 << 20)
		return requests(5000)(emit)
	}), "nearly full")
	r.free.Store(99 << 20)
	require.ErrorContains(t, r.save(attempt(8), requests(1)), "nearly full")
	r.keeps()
}

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const day = 24 * time.Hour
		r := newRig(t)
		run := func(d time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			r.Run(ctx)
		}
		require.NoError(t, r.save(attempt(1), requests(1)))
		run(2 * time.Hour)
		r.ahead.Store(int64(400 * day))
		require.NoError(t, r.save(attempt(2), requests(1)))
		run(50 * time.Minute)
		r.ahead.Store(0)
		wake.Sleep(t.Context(), 6*day)
		r.restart()
		run(2 * time.Hour)
		r.keeps(1, 2)
		wake.Sleep(t.Context(), day)
		run(time.Second)
		r.keeps(2)
		wake.Sleep(t.Context(), 6*day)
		run(time.Second)
		r.keeps()
	})
}

func TestList(t *testing.T) {
	r := newRig(t)
	for _, l := range []struct {
		id             string
		created, stack int64
	}{
		{"s/web.1#1", 11, 10}, {"s/web.1#1/proxy#2", 11, 10}, {"s/web.1#1", 12, 10}, {"s/web.10#1", 13, 10},
		{"s/web2.n.test#1", 14, 10}, {"s2/web.1#1", 15, 10},
		{"s/web.1#1", 99, 3},                      // of an earlier stack, when the clock was ahead
		{"s/web.1#7", 4, 0}, {"s/old.1#1", 16, 0}, // from an older engine
	} {
		k := logarchive.Key{ID: l.id, Created: l.created}
		require.NoError(t, r.save(logarchive.Task{Key: k, StackCreated: l.stack, Run: uint64(l.created)}, requests(0)))
	}
	for q, want := range map[*api.LogsQuery][]int64{
		{Of: "s"}: {16, 14, 13, 12, 11}, {Of: "s/web"}: {13, 12, 11}, {Of: "s/web.1"}: {12, 11},
		{Of: "s/web.1#1"}: {12, 11}, {Of: "s/web2.n.test"}: {14}, {Of: "s/web2.n"}: nil, {}: nil,
		{Of: "s/web", PerSlot: 1}: {13, 12}, {Of: "s/web", Run: 11}: {11},
	} {
		q.StackCreatedAt = timestamppb.New(time.Unix(0, 10))
		var got []int64
		for _, l := range r.List(q) {
			got = append(got, l.Created)
		}
		require.Equal(t, want, got, "%v", q)
	}
}

func TestChains(t *testing.T) {
	long, a, b := &logarchive.Log{To: 9}, &logarchive.Log{From: 1, To: 2}, &logarchive.Log{From: 3, To: 4}
	require.Equal(t, [][]*logarchive.Log{{long}, {a, b}}, logarchive.Chains([]*logarchive.Log{b, long, a}))
}

func TestOnlyANewSizeWakesTheArchive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var scans atomic.Int32
		a := logarchive.Open(logarchive.Config{Size: 1, Disk: func() (diskspace.Space, error) {
			scans.Add(1)
			return diskspace.Space{}, nil
		}})
		go a.Run(t.Context())
		for _, size := range []uint64{1, 2, 2} {
			a.Resize(size)
			synctest.Wait()
			require.EqualValues(t, size, scans.Load())
		}
	})
}

func TestAHeldLogStaysUntilItsTaskIsForgotten(t *testing.T) {
	r := newRig(t)
	require.NoError(t, r.save(attempt(1), requests(3)))
	require.NoError(t, r.Hold(t.Context(), attempt(1), requests(0)))
	r.free.Store(1 << 20)
	require.NoError(t, r.Hold(t.Context(), attempt(2), requests(3)))
	require.ErrorContains(t, r.Hold(t.Context(), attempt(3), requests(1e6)), "nearly full")
	for n := 1; n <= 2; n++ {
		r.restart()
		require.ErrorContains(t, r.save(attempt(4), requests(1)), "nearly full") // it deletes what it may
		require.Len(t, r.files(), 3-n)
		lines, err := r.read(n, task.LogOptions{Tail: -1})
		require.NoError(t, err)
		require.Len(t, lines, 3)
		r.Forget(attempt(n).Key)
	}
}
