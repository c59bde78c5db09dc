package process

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/runtime/proctree"
)

// limits is a task's cgroup with its limits; zero means no limit.
type limits struct {
	Name   string
	Scope  string // the parent cgroup, which systemd has delegated; empty: the parent is "orch", at the root
	CPU    int64  // thousandths of a CPU
	Memory int64  // bytes
	Pids   int64
}

// hasAny reports whether there is any limit.
func (l limits) hasAny() bool { return l.CPU > 0 || l.Memory > 0 || l.Pids > 0 }

const (
	cgroupRoot = "/sys/fs/cgroup"
	cpuPeriod  = 100_000 // microseconds
)

// isUnified reports whether this host has cgroups version 2 (see cgroups(7)).
func isUnified() bool {
	var st unix.Statfs_t
	return unix.Statfs(cgroupRoot, &st) == nil && int64(st.Type) == unix.CGROUP2_SUPER_MAGIC
}

// dir returns the folder of the cgroup in the hierarchy of a controller; with version 2, that is "".
func (l limits) dir(controller string) string {
	return filepath.Join(cgroupRoot, controller, cmp.Or(l.Scope, "orch"), l.Name)
}

// dirs returns the folders of the cgroup: one with version 2, one for each controller
// with version 1.
func (l limits) dirs() []string {
	if isUnified() {
		return []string{l.dir("")}
	}
	var all []string
	for _, c := range []string{"pids", "memory", "cpu", "cpuacct"} {
		if _, err := os.Stat(filepath.Join(cgroupRoot, c, "cgroup.procs")); err == nil {
			all = append(all, l.dir(c))
		}
	}
	return all
}

// create creates the cgroup and reports whether it did. It only fails if there are
// limits: without them, the cgroup only helps to find processes.
func (l limits) create() (made bool, err error) {
	err = l.createDirs()
	if err == nil {
		err = l.set()
	}
	if err == nil {
		return true, nil
	}
	l.remove()
	if l.hasAny() {
		return false, fmt.Errorf("limits of cpu, memory or pids need cgroups, "+
			"which can't be used here (run as root): %w", err)
	}
	return false, nil
}

func (l limits) createDirs() error {
	dirs := l.dirs()
	if len(dirs) == 0 {
		return errors.New("this host has no cgroups")
	}
	for _, dir := range dirs {
		if err := createCgroupDir(dir); err != nil {
			return err
		}
	}
	return nil
}

// createCgroupDir creates a folder with its parent. It retries, because the removal of another task may delete the
// empty parent in between.
func createCgroupDir(dir string) (err error) {
	const attempts = 5
	for range attempts {
		err = os.MkdirAll(dir, 0o755)
		if !errors.Is(err, os.ErrNotExist) {
			break
		}
	}
	return err
}

// set writes the limits to the cgroup's files.
func (l limits) set() error {
	quota := l.CPU * cpuPeriod / 1000 // microseconds of CPU time in each period
	if !isUnified() {
		return errors.Join(
			l.setLimit(l.CPU, "cpu", "cpu.cfs_quota_us", strconv.FormatInt(quota, 10)),
			l.setLimit(l.Memory, "memory", "memory.limit_in_bytes", strconv.FormatInt(l.Memory, 10)),
			l.setLimit(l.Pids, "pids", "pids.max", strconv.FormatInt(l.Pids, 10)))
	}
	if !l.hasAny() {
		return nil
	}
	if err := l.enableControllers(); err != nil {
		return err
	}
	return errors.Join(
		l.setLimit(l.CPU, "", "cpu.max", fmt.Sprintf("%d %d", quota, cpuPeriod)),
		l.setLimit(l.Memory, "", "memory.max", strconv.FormatInt(l.Memory, 10)),
		l.setLimit(l.Pids, "", "pids.max", strconv.FormatInt(l.Pids, 10)))
}

// enableControllers makes the files for the limits appear. With version 2, each parent must pass the controllers on.
func (l limits) enableControllers() error {
	const controllers = "+cpu +memory +pids"
	if l.Scope == "" { // above a scope, systemd has done it
		if err := put(cgroupRoot, "cgroup.subtree_control", controllers); err != nil {
			return err
		}
	}
	return put(filepath.Dir(l.dir("")), "cgroup.subtree_control", controllers)
}

// setLimit writes value, which is limit in the file's format, unless there is no limit.
func (l limits) setLimit(limit int64, controller, file, value string) error {
	if limit <= 0 {
		return nil
	}
	return put(l.dir(controller), file, value)
}

func put(dir, file, value string) error {
	return os.WriteFile(filepath.Join(dir, file), []byte(value), 0o644)
}

// join moves the calling thread, and so the processes that it forks, into the cgroup.
// It only works with version 1; with version 2, see inTask.
func (l limits) join() error {
	for _, dir := range l.dirs() {
		if err := put(dir, "tasks", strconv.Itoa(unix.Gettid())); err != nil {
			return fmt.Errorf("cannot join cgroup: %w", err)
		}
	}
	return nil
}

// procs returns the live processes in the cgroup whose first thread is in it, but
// never this one. With version 1, cgroup.procs would also list a process of which only
// another thread is in the cgroup, such as this program during join.
func (l limits) procs() []int { return l.procsBut(os.Getpid()) }

// procsBut is procs with another process to leave out.
func (l limits) procsBut(but int) []int {
	dirs := l.dirs() // all controllers hold the same processes
	if len(dirs) == 0 {
		return nil
	}
	file := "tasks"
	if isUnified() {
		file = "cgroup.procs"
	}
	var all []int
	text, _ := os.ReadFile(filepath.Join(dirs[0], file))
	for _, f := range strings.Fields(string(text)) {
		pid, _ := strconv.Atoi(f)
		if pid == but {
			continue
		}
		if s, ok := proctree.Read(pid); ok && !s.Ended() && isMainThread(pid) {
			all = append(all, pid)
		}
	}
	return all
}

// isMainThread reports whether a thread is the first one of its process.
func isMainThread(tid int) bool {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", tid))
	if err != nil {
		return false
	}
	_, rest, _ := strings.Cut(string(text), "\nTgid:")
	line, _, _ := strings.Cut(rest, "\n")
	tgid, err := strconv.Atoi(strings.TrimSpace(line))
	return err == nil && tgid == tid
}

// oomKills returns how many processes were killed because of the memory limit.
func (l limits) oomKills() int {
	file := filepath.Join(l.dir("memory"), "memory.oom_control")
	if isUnified() {
		file = filepath.Join(l.dir(""), "memory.events")
	}
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		if n, ok := strings.CutPrefix(line, "oom_kill "); ok {
			count, _ := strconv.Atoi(strings.TrimSpace(n))
			return count
		}
	}
	return 0
}

// remove deletes the cgroup, and its parent "orch" if that is empty. Killed processes
// stay in a cgroup until they have been reaped, for which remove waits up to 2 s.
func (l limits) remove() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	dirs := l.dirs()
	if !isUnified() {
		dirs = append(dirs, l.v1FreezerDir())
	}
	for _, dir := range dirs {
		_ = pollUntil(ctx, func() bool { return !errors.Is(unix.Rmdir(dir), unix.EBUSY) })
		if l.Scope == "" || dir == l.v1FreezerDir() { // otherwise the parent is a scope, which systemd removes
			_ = unix.Rmdir(filepath.Dir(dir))
		}
	}
}
