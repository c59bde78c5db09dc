package usage_test

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/usage"
	"orch/engine/api"
)

func TestRecorder(t *testing.T) {
	var r usage.Recorder
	start := time.Unix(1_800_000_000, 0)
	sample := func(at int, tasks ...*api.TaskUsage) *api.NodeUsage {
		time := start.Add(time.Duration(at) * usage.Interval)
		return &api.NodeUsage{Time: timestamppb.New(time), CpuSeconds: float64(30 * at), MemoryUsed: 7, Tasks: tasks}
	}
	task := func(id string, seconds float64) *api.TaskUsage {
		return &api.TaskUsage{TaskId: id, CpuSeconds: seconds, Memory: uint64(seconds)}
	}
	r.Add(sample(0, task("old", 1000)), nil) // it may have run for days before
	r.Add(sample(1, task("old", 1015), task("new", 3)), nil)
	r.Add(sample(2, task("old", 1015), task("new", 6)), nil)
	now := sample(3, task("old", 0), task("newest", 1), task("new", 7))
	r.Fill(now)
	got := func(h *api.UsageHistory) []float32 { return h.GetCpus() }
	until := now.History.GetUntil().AsTime()
	if !slices.Equal(got(now.History), []float32{2, 2}) || !until.Equal(start.Add(2*usage.Interval)) {
		t.Errorf("the host: %v", now.History)
	}
	h := now.Tasks[0].History
	if !slices.Equal(got(h), []float32{1, 0}) || !slices.Equal(h.GetMemory(), []uint64{1015, 1015}) {
		t.Errorf("the old task: %v", h)
	}
	if h := now.Tasks[1].History; h != nil {
		t.Errorf("a task that started since then: %v", h)
	}
	if h := now.Tasks[2].History; !slices.Equal(got(h), []float32{0.2, 0.2}) {
		t.Errorf("the new task: %v", h)
	}

	r.Add(sample(3, task("old", 15)), nil) // restarted with the same id
	for i := range 1000 {
		r.Add(sample(4+i, task("old", float64(15*(i+2)))), nil)
	}
	now = sample(1005, task("old", 0), task("new", 0))
	r.Fill(now)
	if h := now.Tasks[0].History; len(h.Cpus) != 240 || len(h.Memory) != 240 || slices.Max(h.Cpus) != 1 {
		t.Errorf("%d samples of an hour: %v", len(h.GetCpus()), h)
	}
	if h := now.Tasks[1].History; h != nil {
		t.Errorf("a task that has ended has a history: %v", h)
	}
}

func TestAdoptedTaskHasNoSpike(t *testing.T) {
	start := time.Unix(1_800_000_000, 0)
	started := map[string]time.Time{"adopted": start.Add(-time.Hour), "new": start.Add(time.Second)}
	r := usage.Recorder{StartedAt: func(id string) time.Time { return started[id] }}
	u := &api.NodeUsage{Time: timestamppb.New(start)}
	r.Add(u, nil)
	u.Tasks = []*api.TaskUsage{{TaskId: "adopted", CpuSeconds: 3000}, {TaskId: "new"}}
	for range 2 {
		u.Time = timestamppb.New(u.Time.AsTime().Add(usage.Interval))
		for _, task := range u.Tasks {
			task.CpuSeconds += usage.Interval.Seconds()
		}
		r.Add(u, nil)
	}
	r.Fill(u)
	for i, want := range [][]float32{{1}, {1, 1}} {
		if got := u.Tasks[i].History.GetCpus(); !slices.Equal(got, want) {
			t.Errorf("the %s task: %v, want %v", u.Tasks[i].TaskId, got, want)
		}
	}
}
