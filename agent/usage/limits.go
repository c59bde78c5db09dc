package usage

import (
	"math"
	"slices"
	"sync"
	"time"

	"orch/agent/task"
	"orch/engine/api"
)

// Gauge is how much of one of the kernel's limits is in use.
type Gauge struct {
	Resource, Of string // as in api.Limit
	Used, Max    uint64
}

// isHigh reports whether a use is worth a gauge. A bound that isn't saves the exact count.
func isHigh(used, limit uint64) bool { return limit > 0 && used >= limit-limit/5 }

// appendIfHigh appends a gauge that is at 80% or more.
func appendIfHigh(all []Gauge, g Gauge) []Gauge {
	if !isHigh(g.Used, g.Max) {
		return all
	}
	return append(all, g)
}

// Host is the key of the whole host among the ids of tasks.
const Host = ""

// hostInterval is how often the limits of the whole host are read.
const hostInterval = 30 * time.Second

// Limits reads how close a host and its tasks are to the kernel's limits. Only one goroutine may use it.
type Limits struct {
	Reader *Reader
	// InNamespace calls a function in the network namespace at a path.
	InNamespace func(path string, do func() error) error

	parts       map[task.Processes]*watchedPart
	host        []Gauge
	hostReadAt  time.Time
	hostPorts   portScan
	hasTaskRun  bool                     // since hostReadAt
	userThreads func() map[string]uint64 // by user id; counted at most once after each hostReadAt
	buf         []byte
}

// watchedPart is what Limits remembers about a task or one of its sidecars.
type watchedPart struct {
	group    *group    // nil: it has none to itself
	cpu      float64   // its CPU time at readAt
	readAt   time.Time // zero: its CPU time hasn't been read
	hadGauge bool
	next     int    // the index of the process whose turn it is
	busiest  string // the pid of the process that was closest to its limit on open files
	ports    portScan
}

// Read returns the gauges that are at 80% or more, by the id of their task or by Host.
func (l *Limits) Read(tasks map[string][]task.Processes, now time.Time) map[string][]Gauge {
	if l.buf == nil {
		l.buf = make([]byte, bufferSize)
	}
	// Samples come at intervals that divide hostInterval, but may be a little early.
	if now.Sub(l.hostReadAt) > hostInterval-time.Second {
		l.host = l.readHost(now)
		l.hostReadAt = now
		l.hasTaskRun = false
		l.userThreads = sync.OnceValue(l.countThreadsByUser)
	}
	all := map[string][]Gauge{Host: slices.Clone(l.host)}
	known := l.parts
	l.parts = make(map[task.Processes]*watchedPart, len(known))
	for id, parts := range tasks {
		for _, p := range parts {
			watched := known[p]
			if watched == nil {
				g, isHere := l.Reader.locate(p)
				if !isHere {
					continue
				}
				watched = &watchedPart{group: g}
			}
			l.parts[p] = watched
			all[id] = append(all[id], l.readPart(p, watched, now)...)
		}
	}
	return all
}

// readPart returns the gauges of a task or one of its sidecars.
func (l *Limits) readPart(p task.Processes, w *watchedPart, now time.Time) []Gauge {
	cpus, isCPUKnown := w.measureCPUs(l.buf, now)
	// A task that hasn't run uses no more than before. It may use less, as when closed connections expire.
	if isCPUKnown && cpus == 0 && !w.hadGauge {
		return nil
	}
	l.hasTaskRun = true
	all := l.readProcesses(p, w)
	if isCPUKnown {
		quota := Gauge{Resource: api.LimitCPUQuota, Used: uint64(math.Round(1000 * cpus)), Max: w.group.cpuQuota(l.buf)}
		all = appendIfHigh(all, quota)
	}
	isContainer := p.Reaper == 0 // a process task has the mounts and the network of its host
	if isContainer {
		all = append(all, l.readTmpfs(l.folderOf(p.PID), func(string) bool { return true })...)
	}
	if p.Network {
		all = append(all, l.readPorts(l.folderOf(p.PID), &w.ports, now)...)
	}
	w.hadGauge = len(all) > 0
	return all
}

// measureCPUs returns how many CPUs a part has used since the last call. That takes a cgroup, and an earlier call.
func (w *watchedPart) measureCPUs(buf []byte, now time.Time) (cpus float64, isKnown bool) {
	if w.group == nil {
		return 0, false
	}
	cpu, err := w.group.cpu(buf)
	if err != nil {
		return 0, false
	}
	isKnown = !w.readAt.IsZero() && now.After(w.readAt) && cpu >= w.cpu
	if isKnown {
		cpus = (cpu - w.cpu) / now.Sub(w.readAt).Seconds()
	}
	w.cpu = cpu
	w.readAt = now
	return cpus, isKnown
}
