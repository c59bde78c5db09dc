package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"orch/internal/thread"
)

// inTask runs fn on a thread of its own, which place first moves into the task's namespaces. fn gets the attributes for
// the processes that it starts. If cgroup is set, those processes are in the task's cgroup.
func inTask(l *launch, cgroup bool, place func() error, fn func(*syscall.SysProcAttr) error) error {
	return thread.Run(func() error { return runOnThread(l, cgroup, place, fn) })
}

// runOnThread is the part of inTask that runs on the locked thread.
func runOnThread(l *launch, hasCgroup bool, place func() error, fn func(*syscall.SysProcAttr) error) error {
	attr := &syscall.SysProcAttr{Setpgid: true}
	if l.SwitchUser {
		attr.Credential = &syscall.Credential{Uid: uint32(l.UID), Gid: uint32(l.GID), Groups: l.Groups}
	}
	if hasCgroup && isUnified() {
		// With version 2, a single thread can't join the cgroup, so the kernel creates the new process in it.
		dir, err := os.Open(l.Cgroup.dirs()[0])
		if err != nil {
			return err
		}
		defer dir.Close()
		attr.UseCgroupFD = true
		attr.CgroupFD = int(dir.Fd())
	} else if hasCgroup {
		if err := l.Cgroup.join(); err != nil {
			return err
		}
	}
	if err := place(); err != nil {
		return err
	}
	return fn(attr)
}

// spawn starts the task's command with the given standard streams.
func spawn(l *launch, cgroup bool, staging string, files []uintptr) (pid int, err error) {
	unprivileged := l.needsUserNamespace() // then the new process creates the namespaces itself
	place := func() error {
		if !l.hasNamespace() || unprivileged {
			return nil
		}
		// The passage comes last, because it hides orch's data folder, which has staging and the sources of mounts.
		if err := enter(l, staging); err != nil || l.Passage == nil {
			return err
		}
		return l.Passage.open()
	}
	err = inTask(l, cgroup, place, func(attr *syscall.SysProcAttr) error {
		if unprivileged {
			pid, err = spawnUnprivileged(filepath.Dir(staging), files, attr)
			return err
		}
		path, err := l.find(l.Argv[0])
		if err != nil {
			return err
		}
		pid, err = syscall.ForkExec(path, l.Argv, &syscall.ProcAttr{Dir: l.Dir, Env: l.Env, Files: files, Sys: attr})
		if err != nil {
			return fmt.Errorf("cannot run %q: %w", path, err)
		}
		return nil
	})
	return pid, err
}

// find returns the path of a program, as a shell in the task's folder would find it.
func (l *launch) find(name string) (string, error) {
	if info, err := os.Stat(l.Dir); err != nil || !info.IsDir() {
		return "", fmt.Errorf("working folder %q does not exist", l.Dir)
	}
	if strings.Contains(name, "/") {
		path := name
		if !filepath.IsAbs(path) {
			path = filepath.Join(l.Dir, path)
		}
		if err := checkExecutable(path); err != nil {
			return "", fmt.Errorf("cannot run %q: %w", name, err)
		}
		return path, nil
	}
	var search string
	for _, e := range l.Env {
		if v, ok := strings.CutPrefix(e, "PATH="); ok {
			search = v
		}
	}
	for _, dir := range filepath.SplitList(search) {
		if path := filepath.Join(dir, name); checkExecutable(path) == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("cannot run %q: no such program on this host's PATH (%s)", name, search)
}

// checkExecutable returns why path can't be executed, or nil.
func checkExecutable(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return errors.Unwrap(err)
	}
	if info.IsDir() || info.Mode()&0o111 == 0 {
		return unix.EACCES
	}
	return nil
}
