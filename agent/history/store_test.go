package history

import (
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/internal/diskspace"
	"orch/internal/span"
)

var (
	midnight = time.Date(2027, time.January, 4, 0, 0, 0, 0, time.UTC)
	created  = midnight.Add(-time.Hour)
	web      = Version{Service: "shop/web", StackCreated: created.UnixNano(), Hash: "0123456789ab"}
)

// rig is a node with clocks and a disk that tests control.
type rig struct {
	*Store
	t               testing.TB
	dir             string
	wall, monotonic time.Time
	free            uint64
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, dir: filepath.Join(t.TempDir(), "history"), wall: midnight, monotonic: midnight, free: 500}
	r.start()
	return r
}

func (r *rig) start() {
	r.Store = Open(Config{
		Dir: r.dir, Logger: slog.New(slog.DiscardHandler), Monotonic: func() time.Time { return r.monotonic },
		Disk: func() (diskspace.Space, error) { return diskspace.Space{Size: 1000, Free: r.free}, nil },
	})
}

// run adds the same sample once a minute.
func (r *rig) run(d time.Duration, s Sample) {
	s.Seconds, s.TrafficSeconds = 60, 60
	for range d / time.Minute {
		s.Time = r.wall
		r.Add(s)
		r.wait(time.Minute)
	}
}

func (r *rig) wait(d time.Duration) {
	r.wall = r.wall.Add(d)
	r.monotonic = r.monotonic.Add(d)
}

func query(step time.Duration, steps uint32) *api.HistoryQuery {
	return &api.HistoryQuery{
		From: timestamppb.New(midnight), Step: durationpb.New(step), Steps: steps, Latency: true,
		Stacks: map[string]*timestamppb.Timestamp{"shop": timestamppb.New(created)},
	}
}

func (r *rig) answer(q *api.HistoryQuery) *api.NodeHistory {
	h, err := r.Answer(r.t.Context(), q)
	require.NoError(r.t, err)
	return h
}

func (r *rig) recordedSteps(step time.Duration) (steps []uint32) {
	for _, p := range r.answer(query(step, api.MaxHistorySteps)).Host {
		steps = append(steps, p.Step)
	}
	return steps
}

func using(v Version, memory ...uint64) Sample {
	s := Sample{Memory: 1000}
	for _, m := range memory {
		s.Tasks = append(s.Tasks, TaskSample{Version: v, CPUs: 0.5, Memory: m, Anonymous: m / 2})
	}
	return s
}

func requests(v Version, bucket int, n uint64) TrafficSample {
	t := TrafficSample{Version: v, Failures: n / 10, Latency: make([]uint64, bucket+1)}
	t.Latency[bucket] = n
	return t
}

func TestAPeakSurvivesALongStep(t *testing.T) {
	r := newRig(t)
	usual := using(web, 100, 100)
	usual.Traffic = []TrafficSample{requests(web, 20, 60)}
	spike := using(web, 100, 1540)
	spike.Memory = 9000
	spike.Traffic = []TrafficSample{requests(web, 50, 600)}
	r.run(10*time.Hour, usual)
	r.run(time.Minute, spike)
	r.run(14*time.Hour-time.Minute, usual)

	h := r.answer(query(span.Day, 30))
	require.Len(t, h.Host, 1)
	require.EqualValues(t, 9000, h.Host[0].MemoryPeak)
	p := h.Versions[0].Points[0]
	require.InDelta(t, 2, p.Tasks, 0.001)
	require.InDelta(t, 1, p.Cpus, 0.001)
	require.EqualValues(t, 201, p.Memory)
	require.EqualValues(t, 1540, p.TaskMemoryPeak)
	require.EqualValues(t, 770, p.TaskAnonymousPeak)
	require.EqualValues(t, 1439*60+600, p.Requests)
	require.EqualValues(t, p.Requests/10, p.Failures)
	require.EqualValues(t, 10, p.RequestsPeak)
	require.EqualValues(t, 20, int(p.FirstBucket)+api.LatencyBucketAt(p.Latency, 0.95))
	require.EqualValues(t, 50, p.LatencyPeak)
}

func TestAGapIsNoZero(t *testing.T) {
	r := newRig(t)
	r.run(32*time.Minute, using(web, 100))
	r.Close()
	r.wait(time.Minute) // the next agent continues the same interval
	r.start()
	r.run(7*time.Minute, using(web, 100))
	r.wait(80 * time.Minute) // the host is suspended
	r.Add(Sample{Time: r.wall, Seconds: 4800})
	r.run(30*time.Minute, using(web, 100))
	r.run(30*time.Minute, using(web))

	h := r.answer(query(time.Hour, 3))
	require.Equal(t, []uint32{0, 2}, r.recordedSteps(time.Hour))
	require.EqualValues(t, 39*60, h.Host[0].Seconds)
	require.EqualValues(t, 100, h.Versions[0].Points[0].Memory, "the time that wasn't recorded doesn't count")
	require.EqualValues(t, 50, h.Versions[0].Points[1].Memory, "the time without tasks does")
}

func TestEachVersionHasItsOwnPoints(t *testing.T) {
	r := newRig(t)
	next := web
	next.Hash = "00next"
	r.run(90*time.Minute, using(web, 100))
	r.run(30*time.Minute, using(next, 300))
	h := r.answer(query(time.Hour, 2))
	require.Len(t, h.Versions, 2)
	require.Equal(t, next.Hash, h.Versions[1].Version)
	require.EqualValues(t, 50, h.Versions[0].Points[1].Memory)
	require.EqualValues(t, 150, h.Versions[1].Points[0].Memory)
}

func TestAQueryOnlyGetsItsStacks(t *testing.T) {
	r := newRig(t)
	s := Sample{Disks: []*api.DiskPoint{{Path: "/", Used: 7, Consumers: []*api.Consumer{{Service: "other/db"}}}}}
	for _, v := range []Version{
		web,
		{Service: "shop/web", StackCreated: 1, Hash: "of an earlier stack"},
		{Service: "shop/db", Hash: "of an unknown stack"},
		{Service: "other/db", StackCreated: web.StackCreated, Hash: "of another stack"},
	} {
		s.Tasks = append(s.Tasks, TaskSample{Version: v})
	}
	r.run(12*time.Minute, s)
	versions := func(q *api.HistoryQuery) (hashes []string) {
		h := r.answer(q)
		require.Empty(t, h.Host[0].Disks[0].Consumers)
		for _, v := range h.Versions {
			hashes = append(hashes, v.Version)
		}
		return hashes
	}
	q := query(time.Hour, 1)
	require.Equal(t, []string{"of an unknown stack", web.Hash}, versions(q))
	q.Services = []string{"shop/web", "other/db"}
	require.Equal(t, []string{web.Hash}, versions(q))
	q.Services = nil
	q.Stacks["shop"] = timestamppb.New(r.wall) // it has been removed, and another has its name
	require.Empty(t, versions(q))
}

func TestADamagedEndCostsOnlyItself(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"half a record": func(b []byte) []byte { return b[:len(b)-9] },
		"zeros":         func(b []byte) []byte { return append(b[:len(b)-9], make([]byte, 4096)...) },
	} {
		r := newRig(t)
		r.run(15*time.Minute, using(web, 100))
		r.Close()
		path := filepath.Join(r.dir, "2027-01-04", hostFile)
		content, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, damage(content), 0o600))
		r.start()
		r.run(10*time.Minute, using(web, 100))
		r.Close()
		require.Equal(t, []uint32{0, 1, 3, 4}, r.recordedSteps(api.HistoryInterval), name)
		require.EqualValues(t, 100, r.answer(query(time.Hour, 1)).Versions[0].Points[0].Memory, name)
	}
}

// runDays records a few minutes of each day.
func (r *rig) runDays(days int) {
	for range days {
		r.run(10*time.Minute, using(web, 100))
		r.wait(span.Day - 10*time.Minute)
	}
}

func TestOldDaysExpire(t *testing.T) {
	r := newRig(t)
	r.runDays(35)
	steps := r.recordedSteps(span.Day)
	require.EqualValues(t, 4, steps[0])
	require.Len(t, steps, 31)
}

func TestAWrongClockDeletesNothing(t *testing.T) {
	r := newRig(t)
	r.runDays(5)
	r.Close()
	r.start()
	r.wall = r.wall.Add(400 * span.Day)
	r.run(30*time.Minute, using(web, 100))
	r.wall = r.wall.Add(-400 * span.Day)
	r.runDays(1)
	require.Equal(t, []uint32{0, 1, 2, 3, 4, 5, 405}, r.recordedSteps(span.Day))
	r.runDays(32)
	require.NotContains(t, r.recordedSteps(span.Day), uint32(405))
}

func TestAFullDiskKeepsWhatForecastsNeed(t *testing.T) {
	r := newRig(t)
	r.runDays(10)
	r.free = 99
	r.runDays(1)
	require.Equal(t, []uint32{7, 8, 9, 10}, r.recordedSteps(span.Day))
}

func TestAClosedStoreWritesNothing(t *testing.T) {
	r := newRig(t)
	r.Close()
	r.run(time.Hour, using(web, 100))
	require.NoDirExists(t, r.dir)
}

func TestLargeAndInvalidQueriesAreRefused(t *testing.T) {
	r := newRig(t)
	r.run(time.Hour, using(web, 100))
	_, err := r.read(t.Context(), query(api.HistoryInterval, 12), 5)
	require.ErrorContains(t, err, "ask for fewer services or steps")
	for _, q := range []*api.HistoryQuery{{}, query(time.Minute, 1), query(time.Hour, api.MaxHistorySteps+1)} {
		_, err := r.Answer(t.Context(), q)
		require.Error(t, err)
	}
}

// busy returns a sample of services with three tasks and 1,000 requests a second, which take from 1 ms to 2 s.
func busy(services int) (s Sample) {
	for i := range services {
		v := web
		v.Service = fmt.Sprintf("shop/web%d", i)
		s.Tasks = append(s.Tasks, using(v, 3<<30, 3<<30, 3<<30).Tasks...)
		t := requests(v, 58, 60_000/45)
		for bucket := 14; bucket < 58; bucket++ {
			t.Latency[bucket] = t.Latency[58]
		}
		s.Traffic = append(s.Traffic, t)
	}
	return s
}

func sizeOf(t testing.TB, dir string) (size int64) {
	require.NoError(t, filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() && info.Name() != hostFile {
			size += info.Size()
		}
		return err
	}))
	return size
}

func TestAMonthOfABusyServiceIsSmall(t *testing.T) {
	r := newRig(t)
	r.run(span.Day, busy(1))
	r.Close()
	month := 30 * sizeOf(t, r.dir)
	t.Logf("%d bytes", month)
	require.Less(t, month, int64(2_000_000))
}
