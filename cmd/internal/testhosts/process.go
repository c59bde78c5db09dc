package testhosts

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

// Processes returns the ids of the host's processes whose executable has one of
// the names (`orch` and not a path), except for those in containers. If the first
// argument starts with "orch-", as for orch's long-lived child processes, it is
// the name. The ids are the machine's, not the host's.
func (h *Host) Processes(names ...string) ([]int, error) {
	inside, err := h.inside()
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(inside, func(pid int) bool {
		program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)) // one that ended has none
		name := filepath.Base(strings.TrimSuffix(program, " (deleted)"))
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if args := strings.Split(string(line), "\x00"); len(args) > 1 && strings.HasPrefix(args[1], "orch-") {
			name = args[1]
		}
		return err != nil || !slices.Contains(names, name)
	}), nil
}

// inside returns the host's processes, except for its first and those in
// containers.
func (h *Host) inside() ([]int, error) {
	own, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", h.ns.pid))
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var all []int
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == h.ns.pid {
			continue
		}
		if in, err := os.Readlink(filepath.Join("/proc", e.Name(), "ns/pid")); err == nil && in == own {
			all = append(all, pid)
		}
	}
	return all, nil
}

// Signal signals all Processes(names...). It is an error if there are none.
func (h *Host) Signal(signal syscall.Signal, names ...string) error {
	all, err := h.Processes(names...)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return fmt.Errorf("no %s runs on %s", strings.Join(names, ", "), h.Name)
	}
	for _, pid := range all {
		if err := syscall.Kill(pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("cannot signal process %d: %w", pid, err)
		}
		if signal == syscall.SIGCONT {
			wakeParent(pid)
		}
	}
	return nil
}

// wakeParent continues the nsenter that waits for a Command's process: it stops
// when that process is stopped. While it is stopped it reaps nothing, and a host
// ends only when all its processes are reaped.
func wakeParent(pid int) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return // it ended
	}
	stat, _ := p.Stat() // if it has ended by now, its parent is 0, which has no program
	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", stat.PPID))
	if err == nil && filepath.Base(program) == "nsenter" {
		_ = syscall.Kill(stat.PPID, syscall.SIGCONT) // it may have ended
	}
}

// withChildren returns processes and their children, which include the first process of each container.
func withChildren(pids []int) []int {
	all := slices.Clone(pids)
	running, _ := procfs.AllProcs() // inside has just read the same folder
	for _, p := range running {
		if stat, err := p.Stat(); err == nil && slices.Contains(pids, stat.PPID) {
			all = append(all, p.PID)
		}
	}
	return all
}

// thawUntil thaws the cgroups of processes that are being killed, until done is closed. With cgroups v1, a frozen
// process survives SIGKILL, and keeps its host from ending.
func thawUntil(done <-chan struct{}, pids []int) {
	again := time.NewTicker(100 * time.Millisecond)
	defer again.Stop()
	for {
		select {
		case <-done:
			return
		case <-again.C:
		}
		for _, pid := range pids {
			groups, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid)) // it may have ended
			if _, rest, ok := strings.Cut(string(groups), ":freezer:/"+prefix); ok {
				group, _, _ := strings.Cut(rest, "\n")
				_ = os.WriteFile("/sys/fs/cgroup/freezer/"+prefix+group+"/freezer.state", []byte("THAWED"), 0)
			}
		}
	}
}

// KillAll kills all Processes(names...), as a crash does.
func (h *Host) KillAll(names ...string) error { return h.Signal(syscall.SIGKILL, names...) }

// Memory returns the resident memory of Processes(names...), in bytes: their own, and that of mapped files, which the
// kernel can drop. Pages of a program's file that several of its processes have mapped count once.
func (h *Host) Memory(names ...string) (private, mapped uint64, err error) {
	all, err := h.Processes(names...)
	if err != nil {
		return 0, 0, err
	}
	files := map[string]uint64{}
	for _, pid := range all {
		program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
		if err != nil {
			continue // it ended
		}
		status, _ := Status(pid) // all 0 if it has ended
		private += status.RssAnon + status.RssShmem
		files[program] = max(files[program], status.RssFile)
	}
	for _, n := range files {
		mapped += n
	}
	return private, mapped, nil
}

// Status returns the status of one of the machine's processes, with its memory in bytes.
func Status(pid int) (procfs.ProcStatus, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return procfs.ProcStatus{}, err
	}
	return p.NewStatus()
}

// Work returns the CPU time that the threads of Processes(names...) have used, and how often they were given a core.
func (h *Host) Work(names ...string) (cpu time.Duration, wakeups int64, err error) {
	all, err := h.Processes(names...)
	for _, pid := range all {
		threads, _ := procfs.AllThreads(pid) // none if it has ended
		for _, thread := range threads {
			if s, err := thread.Schedstat(); err == nil { // else it has ended
				cpu, wakeups = cpu+time.Duration(s.RunningNanoseconds), wakeups+int64(s.RunTimeslices)
			}
		}
	}
	return cpu, wakeups, err
}
