package usage

import (
	"os"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"

	"orch/agent/task"
	"orch/engine/api"
)

// ticks is the unit of times in /proc/PID/stat: the kernel's USER_HZ, which is 100 on all platforms of Go.
const ticks = 100

// children returns all processes of this host by their parent.
func (r *Reader) children() map[int][]procfs.ProcStat {
	all, _ := r.proc.AllProcs()
	by := make(map[int][]procfs.ProcStat, len(all))
	for _, p := range all {
		if s, err := p.Stat(); err == nil { // otherwise it has ended
			by[s.PPID] = append(by[s.PPID], s)
		}
	}
	return by
}

// processes returns the first process of a task, or its supervisor, and all descendants. The supervisor's own usage is
// left out, but not the usage of the ended processes that it has waited for.
func (r *reading) processes(p task.Processes) []procfs.ProcStat {
	var all []procfs.ProcStat
	root := p.PID
	supervised := false
	for _, c := range r.children()[p.Reaper] {
		if c.PID == p.PID && p.Reaper > 0 {
			root = p.Reaper
			supervised = true
		}
	}
	if proc, err := r.proc.Proc(root); err == nil {
		if s, err := proc.Stat(); err == nil {
			if supervised {
				s.UTime = 0
				s.STime = 0
				s.RSS = 0
			}
			all = append(all, s)
		}
	}
	for i := 0; i < len(all); i++ {
		all = append(all, r.children()[all[i].PID]...)
	}
	return all
}

// sum returns what processes use. It includes the ended ones that they have waited for, so that it doesn't fall when a
// process ends.
func (r *reading) sum(all []procfs.ProcStat) *api.TaskUsage {
	u := &api.TaskUsage{}
	for _, s := range all {
		u.CpuSeconds += float64(s.UTime+s.STime+uint(max(0, s.CUTime)+max(0, s.CSTime))) / ticks
		if s.RSS > 0 {
			u.Processes++
			u.Memory += uint64(s.RSS * os.Getpagesize())
		}
		read, written := r.disk(strconv.Itoa(s.PID), nil)
		u.DiskRead += read
		u.DiskWritten += written
	}
	return u
}

// memory returns the bytes of a process in memory.
func (r *reading) memory(pid string, buf []byte) uint64 {
	text, err := readFile(r.path+"/"+pid+"/statm", buf)
	pages := strings.Fields(string(text))
	if err != nil || len(pages) < 2 {
		return 0
	}
	n, _ := number([]byte(pages[1]))
	return n * uint64(os.Getpagesize())
}

// disk returns the bytes that a process and the ended ones that it has waited for have read from and written to block
// devices. It returns 0 if this agent may not know that: the process is of another user and the agent isn't root.
func (r *reading) disk(pid string, buf []byte) (read, written uint64) {
	text, err := readFile(r.path+"/"+pid+"/io", buf)
	if err != nil {
		return 0, 0
	}
	read, _ = field(text, "read_bytes:")
	written, _ = field(text, "write_bytes:")
	return read, written
}
