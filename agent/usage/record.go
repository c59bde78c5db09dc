package usage

import (
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

const (
	// Interval is the time between two calls of Recorder.Add.
	Interval = 15 * time.Second
	// maxIntervals is the length of the history.
	maxIntervals = int(time.Hour / Interval)
)

// Recorder keeps what a host and its tasks used during the last hour, in at most 3 KB for each task, and the host's
// traffic. The zero value is ready. It is safe for concurrent use.
type Recorder struct {
	// StartedAt returns when a task was started; nil: just before its first sample. Only Add uses it.
	StartedAt func(id string) time.Time

	mu    sync.Mutex
	last  time.Time // of the newest usage that was added; zero: none
	node  series
	tasks map[string]*series // by id

	traffic traffic
}

// series is the history of the host or a task.
type series struct {
	cpuSeconds float64 // at the last sample
	cpus       []float32
	memory     []uint64
}

// Change is what has happened between two samples.
type Change struct {
	Seconds  float64            // since the last sample; 0: there is none to compare with
	CPUs     float32            // in use on the host
	TaskCPUs map[string]float32 // by id
	// Traffic has the failures and latencies of each version. They were counted during TrafficSeconds, which is longer
	// than Seconds if the proxy has missed samples.
	Traffic        []*api.ServiceTraffic
	TrafficSeconds float64
}

// Add adds what is used now, and the proxy's counters, which are nil if they are unavailable. It must be called once
// per Interval.
func (r *Recorder) Add(u *api.NodeUsage, totals *api.TotalsResponse) Change {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := u.Time.AsTime()
	seconds := now.Sub(r.last).Seconds()
	if r.last.IsZero() || seconds <= 0 { // it has just started, or the clock was set back
		seconds = 0
	}
	previous := r.last
	r.last = now
	change := Change{Seconds: seconds, TaskCPUs: make(map[string]float32, len(u.Tasks))}
	change.CPUs = r.node.add(u.CpuSeconds, u.MemoryUsed, seconds)
	change.TrafficSeconds = seconds + float64(r.traffic.uncounted)*Interval.Seconds()
	change.Traffic = r.traffic.add(totals, seconds > 0)
	before := r.tasks
	r.tasks = make(map[string]*series, len(u.Tasks))
	for _, t := range u.Tasks {
		s := before[t.TaskId]
		elapsed := seconds
		if s == nil {
			s = &series{}
			// An adopted task has used its CPU time over its whole life, so its first sample is only a baseline.
			if r.StartedAt != nil && r.StartedAt(t.TaskId).Before(previous) {
				elapsed = 0
			}
		}
		change.TaskCPUs[t.TaskId] = s.add(t.CpuSeconds, t.Memory, elapsed)
		r.tasks[t.TaskId] = s
	}
	return change
}

// add adds a sample, and returns the CPUs in use since the one before. seconds is the time since then; 0: it has none.
func (s *series) add(cpuSeconds float64, memory uint64, seconds float64) (cpus float32) {
	used := cpuSeconds - s.cpuSeconds
	if used < 0 { // the counter was restarted
		used = cpuSeconds
	}
	s.cpuSeconds = cpuSeconds
	if seconds == 0 {
		return 0
	}
	cpus = float32(used / seconds)
	s.cpus = append(s.cpus, cpus)
	s.memory = append(s.memory, memory)
	if n := len(s.cpus) - maxIntervals; n > 0 {
		s.cpus, s.memory = s.cpus[n:], s.memory[n:]
	}
	return cpus
}

// Fill sets the histories of the host and its tasks.
func (r *Recorder) Fill(u *api.NodeUsage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	history := func(s *series) *api.UsageHistory {
		if s == nil || len(s.cpus) == 0 {
			return nil
		}
		return &api.UsageHistory{
			Interval: durationpb.New(Interval), Until: timestamppb.New(r.last),
			Cpus: append([]float32(nil), s.cpus...), Memory: append([]uint64(nil), s.memory...),
		}
	}
	u.History = history(&r.node)
	for _, t := range u.Tasks {
		t.History = history(r.tasks[t.TaskId])
	}
}
