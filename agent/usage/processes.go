package usage

import (
	"os"
	"slices"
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
	isFirstProcess := func(s procfs.ProcStat) bool { return s.PID == p.PID }
	// If the supervisor was killed, its pid may belong to another process.
	isSupervised := p.Reaper > 0 && slices.ContainsFunc(r.children()[p.Reaper], isFirstProcess)
	rootPID := p.PID
	if isSupervised {
		rootPID = p.Reaper
	}
	proc, err := r.proc.Proc(rootPID)
	if err != nil {
		return nil // it has ended
	}
	root, err := proc.Stat()
	if err != nil {
		return nil
	}
	if isSupervised {
		root.UTime = 0
		root.STime = 0
		root.RSS = 0
	}
	all := []procfs.ProcStat{root}
	for i := 0; i < len(all); i++ { // all grows, so this visits every descendant
		all = append(all, r.children()[all[i].PID]...)
	}
	return all
}

// sum returns what processes use. It includes the ended ones that they have waited for, so that it doesn't fall when a
// process ends.
func (r *reading) sum(all []procfs.ProcStat) *api.TaskUsage {
	u := &api.TaskUsage{}
	for _, s := range all {
		own := s.UTime + s.STime
		ofEndedChildren := uint(max(0, s.CUTime) + max(0, s.CSTime))
		u.CpuSeconds += float64(own+ofEndedChildren) / ticks
		if s.RSS > 0 { // neither a zombie nor the supervisor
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
