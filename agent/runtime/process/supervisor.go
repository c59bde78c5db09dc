package process

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/logs/logfile"
	"orch/agent/runtime/proctree"
	"orch/internal/bytesize"
)

// supervisor is the state of a shim.
type supervisor struct {
	dir     string
	launch  *launch
	signals chan os.Signal
	cgroup  bool // the task's cgroup exists
	child   int
	copied  chan struct{} // closed when all output has been logged

	outlastedGrace bool // as in task.Observed
}

// createCgroup creates the task's cgroup and reports whether it did. Only a task with limits needs one.
func (s *supervisor) createCgroup() (made bool, err error) {
	l := s.launch
	if !needsScope() {
		return l.Cgroup.create()
	}
	if l.Cgroup.Scope, err = enterScope(l); err != nil {
		if l.Cgroup.hasAny() {
			return false, fmt.Errorf("cannot apply the limits of cpu, memory or pids: %w", err)
		}
		return false, nil
	}
	if err := save(s.dir, launchFile, l); err != nil { // the agent finds the cgroup there
		return false, err
	}
	return l.Cgroup.create()
}

// start starts the command. The command has its output pipes open for reading, too, so
// that it doesn't get a SIGPIPE when the shim is killed.
func (s *supervisor) start(st *state) error {
	if err := s.launch.addSecrets(); err != nil {
		return err
	}
	log, err := logfile.Open(logPath(s.dir))
	if err != nil {
		return err
	}
	input, err := s.input()
	if err != nil {
		return err
	}
	defer input.Close()
	files := []uintptr{input.Fd()}
	var readers []*os.File
	for range 2 { // standard output and standard error
		r, w, err := os.Pipe()
		if err != nil {
			return err
		}
		both, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", w.Fd()), os.O_RDWR, 0)
		w.Close()
		if err != nil {
			return err
		}
		defer both.Close()
		readers = append(readers, r)
		files = append(files, both.Fd())
	}
	staging := filepath.Join(s.dir, "mnt")
	withDefaultOOMScore(func() { s.child, err = spawn(s.launch, s.cgroup, staging, files) })
	if err != nil {
		return err
	}
	st.Child, st.StartedAt = processOf(s.child), time.Now()
	if err := save(s.dir, stateFile, st); err != nil {
		return err
	}
	s.copied = make(chan struct{})
	var copies sync.WaitGroup
	for i, stream := range []string{"stdout", "stderr"} {
		copies.Go(func() { copyLog(log, stream, readers[i]) })
	}
	go func() {
		copies.Wait()
		close(s.copied)
	}()
	return nil
}

// procs returns the live processes of the task.
func (s *supervisor) procs() []int {
	all := proctree.Descendants(os.Getpid())
	if s.cgroup {
		all = append(all, s.launch.Cgroup.procs()...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// supervise reaps processes until the command has ended, and returns its status. On
// SIGTERM it stops the command, and also waits for its process group.
func (s *supervisor) supervise() (status syscall.WaitStatus) {
	var stopped chan bool // not nil during a stop
	hasEnded := false
	for {
		if w, ended := s.reap(); ended {
			status, hasEnded = w, true
		}
		if hasEnded && stopped == nil {
			return status
		}
		select {
		case sig := <-s.signals:
			if sig == unix.SIGTERM && stopped == nil {
				stopped = make(chan bool)
				go func() { stopped <- s.launch.stopGroup(context.Background(), s.child) }()
			}
		case s.outlastedGrace = <-stopped: // the group has ended, or its grace period is over
			stopped = nil
			_ = proctree.Kill(context.Background(), s.procs)
		}
	}
}

// reap reaps all ended children. If the command is one of them, it returns its status.
func (s *supervisor) reap() (status syscall.WaitStatus, ended bool) {
	for {
		var w syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &w, syscall.WNOHANG, nil)
		if err == unix.EINTR {
			continue
		}
		if pid <= 0 {
			return status, ended
		}
		if pid == s.child {
			status, ended = w, true
		}
	}
}

// end kills the remaining processes of the task and records its result.
func (s *supervisor) end(status syscall.WaitStatus) error {
	oom := s.cgroup && s.launch.Cgroup.oomKills() > 0
	_ = proctree.Kill(context.Background(), func() []int {
		s.reap()
		return s.procs()
	})
	select {
	case <-s.copied:
	case <-time.After(2 * time.Second): // a process outside the task has the pipes open
	}
	e := ending{Code: status.ExitStatus(), At: time.Now(), OutlastedGrace: s.outlastedGrace}
	if status.Signaled() {
		e.Code = signalExitBase + int(status.Signal())
		if oom && status.Signal() == unix.SIGKILL {
			e.Error = "killed: out of memory"
			if limit := s.launch.Cgroup.Memory; limit > 0 {
				e.Error += " (limit " + bytesize.Format(limit) + ")"
			}
		}
	}
	if s.cgroup {
		s.launch.Cgroup.remove()
	}
	return save(s.dir, exitFile, e)
}
