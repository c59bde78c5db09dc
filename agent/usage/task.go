package usage

import (
	"bytes"
	"strconv"

	"github.com/prometheus/procfs"

	"orch/agent/task"
	"orch/engine/api"
)

// reading reads several tasks at one time.
type reading struct {
	*Reader
	children func() map[int][]procfs.ProcStat // by parent; read once, for the first task that needs it
	layers   func() deviceLayers              // likewise
}

// locate returns the cgroup that processes have to themselves, or nil, and whether they run on this host.
func (r *Reader) locate(p task.Processes) (g *group, isHere bool) {
	proc, err := r.proc.Proc(p.PID)
	if err != nil {
		return nil, false
	}
	all, err := proc.Cgroups()
	if err != nil {
		return nil, false
	}
	g = groupOf(all, r.cgroups, p.Cgroup)
	// A process task always runs here. A container runs elsewhere if Docker is remote or in a virtual machine, and its
	// pid then belongs to an unrelated process, which isn't in the container's cgroup.
	isProcessTask := p.Reaper != 0
	return g, isProcessTask || g != nil
}

// read sets what a part of a task uses, unless its processes have ended or aren't on this host. buf is for files.
func (r *reading) read(p *part, buf []byte) {
	if p.group == nil {
		var isHere bool
		p.group, isHere = r.locate(p.of)
		if !isHere {
			return
		}
	}
	u := r.readCgroup(p, buf)
	if u == nil {
		u = r.sum(r.processes(p.of))
	}
	if u.Processes == 0 {
		return
	}
	wasIdle := u == p.last // readCgroup has returned the previous sample, which has the network's counters
	if p.of.Network && !wasIdle {
		u.Network = r.network(p.of.PID, buf)
	}
	p.usage = u
}

// readCgroup returns what the processes in the cgroup of a part use, or nil if it has none or that can't be read. If
// the cgroup lacks a controller, that value is the sum over its processes. For an idle part, it returns p.last itself.
func (r *reading) readCgroup(p *part, buf []byte) *api.TaskUsage {
	if p.group == nil {
		return nil
	}
	cpu, cpuErr := p.group.cpu(buf)
	if cpuErr == nil && p.last != nil && cpu == p.last.CpuSeconds {
		return p.last // it hasn't run since then; most tasks wait most of the time, and each file takes 10 us
	}
	pids, err := p.group.processes(buf)
	if err != nil {
		return nil
	}
	if cpuErr != nil {
		cpu = r.sum(r.processes(p.of)).CpuSeconds // with those that have ended
	}
	u := &api.TaskUsage{CpuSeconds: cpu, Processes: uint32(len(pids))}
	if u.Memory, u.MemoryAnonymous, err = p.group.memory(buf); err != nil {
		for _, pid := range pids {
			u.Memory += r.memory(pid, buf)
		}
	}
	disk := r.diskOf(p.group, pids, buf)
	u.DiskRead = disk.read
	u.DiskWritten = disk.written
	return u
}

// diskOf returns the disk traffic of a cgroup, or the sum over its processes if it doesn't count that.
func (r *reading) diskOf(g *group, pids []string, buf []byte) (sum diskTraffic) {
	if byDevice, err := g.disk(buf); err == nil {
		return r.layers().total(byDevice)
	}
	for _, pid := range pids {
		read, written := r.disk(pid, buf)
		sum = sum.plus(diskTraffic{read, written})
	}
	return sum
}

// network returns what was sent and received in the network namespace of a process, or nil if that has ended.
func (r *reading) network(pid int, buf []byte) *api.NetworkUsage {
	text, err := readFile(r.path+"/"+strconv.Itoa(pid)+"/net/dev", buf)
	if err != nil {
		return nil
	}
	u := &api.NetworkUsage{}
	for line := range bytes.Lines(text) { // "  eth0: 1296 16 0 0 0 0 0 0 816 12 0 0 0 0 0 0"
		name, counts, ok := bytes.Cut(line, []byte(":"))
		words := bytes.Fields(counts)
		if !ok || len(words) < 9 || string(bytes.TrimSpace(name)) == "lo" {
			continue
		}
		received, _ := number(words[0])
		sent, _ := number(words[8])
		u.Received += received
		u.Sent += sent
	}
	return u
}
