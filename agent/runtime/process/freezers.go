package process

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"orch/agent/runtime/proctree"
)

// freezerController is the hierarchy of the freezer with cgroups version 1.
const freezerController = "freezer"

// v1FreezerDir returns the folder of the cgroup in that hierarchy, which has no scopes of systemd.
func (l limits) v1FreezerDir() string { return limits{Name: l.Name}.dir(freezerController) }

// prepareFreezer reports whether the cgroup exists and can be frozen.
func (l limits) prepareFreezer() bool {
	if len(l.procs()) == 0 {
		return false
	}
	if isUnified() {
		return unix.Access(filepath.Join(l.dir(""), "cgroup.freeze"), unix.W_OK) == nil // since Linux 5.2
	}
	_, err := os.Stat(filepath.Join(cgroupRoot, freezerController, "cgroup.procs"))
	return err == nil && os.MkdirAll(l.v1FreezerDir(), 0o755) == nil
}

// unifiedFreezer is the folder of a cgroup of version 2. See "cgroup.freeze" in the kernel's cgroup-v2.rst.
type unifiedFreezer string

func (f unifiedFreezer) step() (bool, error) {
	if err := put(string(f), "cgroup.freeze", "1"); err != nil {
		return false, err
	}
	return hasLine(string(f), "cgroup.events", "frozen 1")
}

func (f unifiedFreezer) thaw() (bool, error) {
	wasFrozen, _ := hasLine(string(f), "cgroup.events", "frozen 1")
	return wasFrozen, put(string(f), "cgroup.freeze", "0")
}

// v1Freezer uses a cgroup of version 1. The task's processes are only moved there to be frozen: systemd doesn't
// delegate this hierarchy, and no thread of the agent may join it. See the kernel's freezer-subsystem.rst.
type v1Freezer struct {
	dir   string
	procs func() []int
	moved map[int]bool
}

func (f *v1Freezer) step() (bool, error) {
	if err := put(f.dir, "freezer.state", "FROZEN"); err != nil {
		return false, err
	}
	// Frozen processes can't fork. So the task is frozen if all that were moved are, and a later list has no others.
	done, err := hasLine(f.dir, "freezer.state", "FROZEN")
	if err != nil {
		return false, err
	}
	for _, pid := range f.procs() {
		if f.moved[pid] {
			continue
		}
		f.moved[pid] = true
		done = false
		if err := put(f.dir, "cgroup.procs", strconv.Itoa(pid)); ignoreGone(err) != nil {
			return false, err
		}
	}
	return done, nil
}

func (f *v1Freezer) thaw() (bool, error) {
	wasFrozen, _ := hasLine(f.dir, "freezer.state", "FROZEN")
	return wasFrozen, put(f.dir, "freezer.state", "THAWED")
}

func hasLine(dir, file, line string) (bool, error) {
	text, err := os.ReadFile(filepath.Join(dir, file))
	return slices.Contains(strings.Split(string(text), "\n"), line), err
}

// signalFreezer stops processes with SIGSTOP, which needs neither root nor cgroups.
type signalFreezer struct {
	procs   func() []int
	stopped []int // the last step found only these, and all of them stopped
	steps   int
}

// vforkSteps is the number of steps after which a process that hasn't stopped is suspected of waiting in vfork(2).
const vforkSteps = 4

func (f *signalFreezer) step() (bool, error) {
	all := f.procs()
	running := slices.DeleteFunc(parentsFirst(all), proctree.IsStopped)
	// A process may have forked between being listed and stopping, so it takes a second list to be sure.
	if len(running) == 0 {
		done := slices.Equal(all, f.stopped)
		f.stopped = all
		return done, nil
	}
	f.stopped = nil
	for _, pid := range running {
		if err := ignoreGone(unix.Kill(pid, unix.SIGSTOP)); err != nil {
			return false, fmt.Errorf("cannot stop its process %d: %w", pid, err)
		}
	}
	// The parent of a vfork can't stop before its child has executed a program. So from time to time, the stopped
	// children of running parents are allowed to continue.
	f.steps++
	if f.steps%vforkSteps == 0 {
		for _, pid := range all {
			if s, ok := proctree.Read(pid); ok && slices.Contains(running, s.Parent) && !slices.Contains(running, pid) {
				_ = unix.Kill(pid, unix.SIGCONT)
			}
		}
	}
	return false, nil
}

func (f *signalFreezer) thaw() (wasFrozen bool, failed error) {
	all := parentsFirst(f.procs())
	wasFrozen = !slices.ContainsFunc(all, func(pid int) bool { return !proctree.IsStopped(pid) })
	for _, pid := range slices.Backward(all) {
		// A process that the agent may not signal hasn't received SIGSTOP either.
		if err := ignoreGone(unix.Kill(pid, unix.SIGCONT)); err != nil && !errors.Is(err, unix.EPERM) {
			failed = err
		}
	}
	return wasFrozen, failed
}

// parentsFirst returns processes by their age. A parent that stops before its children and continues after them never
// sees them stopped, which a shell would take for a suspended job.
func parentsFirst(pids []int) []int {
	starts := map[int]uint64{}
	for _, pid := range pids {
		starts[pid] = processOf(pid).Start
	}
	return slices.SortedStableFunc(slices.Values(pids), func(a, b int) int { return cmp.Compare(starts[a], starts[b]) })
}
