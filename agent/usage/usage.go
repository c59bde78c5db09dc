// Package usage reads what this host and its tasks use, from /proc and the files of cgroups. Docker isn't asked, as it
// needs milliseconds for each container.
package usage

import (
	"cmp"
	"maps"
	"runtime"
	"sync"

	"github.com/prometheus/procfs"

	"orch/agent/task"
	"orch/engine/api"
)

// Reader reads what a host and its tasks use. New returns one. It is safe for concurrent use.
type Reader struct {
	proc    procfs.FS
	path    string // of proc
	cgroups string // mount point of the cgroup file systems
	block   string // the folder of sysfs that has the block devices by their numbers

	mu   sync.Mutex          // held by Tasks
	last map[string]*history // by task id
}

// history is what a task had used when it was last read.
type history struct {
	running map[task.Processes]*part
	ended   *api.TaskUsage // the counters of the parts that have ended since
}

// part is a task itself or one of its sidecars.
type part struct {
	task  string // id
	of    task.Processes
	group *group         // nil: unknown, or it has none to itself
	usage *api.TaskUsage // nil: its processes have ended
	last  *api.TaskUsage // nil: it was not read before
}

// New returns a Reader of this host.
func New() (*Reader, error) {
	return open(procfs.DefaultMountPoint, "/sys/fs/cgroup", "/sys/dev/block")
}

func open(proc, cgroups, block string) (*Reader, error) {
	fs, err := procfs.NewFS(proc)
	if err != nil {
		return nil, err
	}
	return &Reader{proc: fs, path: proc, cgroups: cgroups, block: block, last: map[string]*history{}}, nil
}

// Tasks returns what tasks use, given by id with the processes of all their parts. It leaves out those whose processes
// have ended or aren't on this host.
func (r *Reader) Tasks(all map[string][]task.Processes) []*api.TaskUsage {
	r.mu.Lock()
	defer r.mu.Unlock()
	var parts []*part
	for id, processes := range all {
		for _, p := range processes {
			now := &part{task: id, of: p}
			if h := r.last[id]; h != nil && h.running[p] != nil {
				now.group = h.running[p].group
				now.last = h.running[p].usage
			}
			parts = append(parts, now)
		}
	}
	r.readAll(parts)
	now := map[string]map[task.Processes]*part{}
	for _, p := range parts {
		if p.usage == nil {
			continue
		}
		if now[p.task] == nil {
			now[p.task] = map[task.Processes]*part{}
		}
		now[p.task][p.of] = p
	}
	return r.totals(now)
}

// readAll sets the usage of the parts, which it divides among one goroutine for each core.
func (r *Reader) readAll(parts []*part) {
	reading := &reading{Reader: r, children: sync.OnceValue(r.children), layers: sync.OnceValue(r.deviceLayers)}
	var work sync.WaitGroup
	readers := runtime.GOMAXPROCS(0)
	for first := range readers {
		work.Go(func() {
			buf := make([]byte, bufferSize)
			for i := first; i < len(parts); i += readers {
				reading.read(parts[i], buf)
			}
		})
	}
	work.Wait()
}

// totals adds up the parts of each task. What a sidecar had used still counts after it was restarted: a counter
// that falls looks as if it had started from 0, and its whole value would show as a spike.
func (r *Reader) totals(now map[string]map[task.Processes]*part) []*api.TaskUsage {
	maps.DeleteFunc(r.last, func(id string, _ *history) bool { return now[id] == nil })
	all := make([]*api.TaskUsage, 0, len(now))
	for id, running := range now {
		h := r.last[id]
		if h == nil {
			h = &history{ended: &api.TaskUsage{}}
			r.last[id] = h
		}
		for key, last := range h.running {
			if running[key] == nil {
				count(h.ended, last.usage)
				continue
			}
			now := running[key].usage // a sum over processes may fall when one of them ends
			now.CpuSeconds = max(now.CpuSeconds, last.usage.CpuSeconds)
			now.DiskRead = max(now.DiskRead, last.usage.DiskRead)
			now.DiskWritten = max(now.DiskWritten, last.usage.DiskWritten)
		}
		h.running = running
		sum := &api.TaskUsage{TaskId: id}
		count(sum, h.ended)
		for _, p := range running {
			count(sum, p.usage)
			sum.Memory += p.usage.Memory
			sum.MemoryAnonymous += p.usage.MemoryAnonymous
			sum.Processes += p.usage.Processes
			sum.Network = cmp.Or(p.usage.Network, sum.Network) // all parts share one
		}
		all = append(all, sum)
	}
	return all
}

// count adds the counters of u to sum, except for those of the network.
func count(sum, u *api.TaskUsage) {
	sum.CpuSeconds += u.CpuSeconds
	sum.DiskRead += u.DiskRead
	sum.DiskWritten += u.DiskWritten
}
