package process

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"orch/agent/runtime/proctree"
	"orch/agent/task"
	"orch/agent/tunnel/taskcopy"
)

// Exec runs a command in the task's folder, environment, namespace and cgroup, by default as its user, and kills it
// and its children when ctx ends. If the command ends by itself, its background processes keep running.
func (r *Runtime) Exec(ctx context.Context, id string, c *task.Command) (int, error) {
	if c.Copy != nil {
		return 0, taskcopy.Run(ctx, c, nil, func(ctx context.Context, helper *task.Command) (int, error) {
			return r.Exec(ctx, id, helper)
		})
	}
	if len(c.Argv) == 0 {
		return -1, errors.New("no command")
	}
	fail := func(err error) (int, error) { return -1, execError(id, c, err) }
	var l launch
	var st state
	dir := r.dir(id)
	if load(dir, launchFile, &l) != nil || load(dir, stateFile, &st) != nil || !st.Child.isAlive() {
		return fail(errors.New("it is not running"))
	}
	if err := l.addSecrets(); err != nil {
		return fail(err)
	}
	if err := l.change(c); err != nil {
		return fail(err)
	}
	unlock, err := lockThawed(ctx, dir)
	if err != nil {
		return fail(err)
	}
	s, err := openStreams(c, l.UID)
	if err != nil {
		unlock()
		return fail(err)
	}
	e := &execution{taskID: id, command: c, streams: s, mark: proctree.NewMark()}
	code, err := e.start(&l, st.Child)
	unlock()
	if err != nil {
		s.abandon()
		return code, execError(id, c, err)
	}
	return e.wait(ctx)
}

func execError(taskID string, c *task.Command, err error) error {
	return fmt.Errorf("cannot run %q in task %q: %w", c.Argv[0], taskID, err)
}

// execution is one run of a command in a task.
type execution struct {
	taskID  string
	command *task.Command
	streams *streams
	mark    string    // identifies its processes; see proctree.NewMark
	cmd     *exec.Cmd // set by start
}

// start starts the command beside a task's main process. If it fails, it also returns the exit code to report.
func (e *execution) start(l *launch, main process) (code int, err error) {
	argv := e.command.Argv
	if l.needsUserNamespace() {
		argv = throughNsenter(l, main, argv)
	}
	code = -1
	hasCgroup := len(l.Cgroup.procs()) > 0
	join := func() error { return l.joinNamespaces(main) }
	err = inTask(l, hasCgroup, join, func(attr *syscall.SysProcAttr) error {
		path, err := l.find(argv[0]) // only this thread sees the task's mounts
		if err != nil {
			code = task.NotFound
			return err
		}
		if e.command.Terminal != nil {
			attr.Setsid = true
			attr.Setctty = true
			attr.Setpgid = false // a session has a process group of its own
		}
		e.cmd = exec.Command(path, argv[1:]...)
		e.cmd.Args[0] = argv[0]
		e.cmd.Dir = l.Dir
		e.cmd.Env = append(l.Env, e.mark)
		e.cmd.SysProcAttr = attr
		e.cmd.Stdout = e.streams.out
		e.cmd.Stderr = e.streams.err
		if e.streams.in != nil {
			e.cmd.Stdin = e.streams.in
		}
		return e.cmd.Start()
	})
	return code, err
}

// joinNamespaces moves the calling thread into the namespaces of a task's main process.
func (l *launch) joinNamespaces(main process) error {
	if !l.hasNamespace() {
		return nil
	}
	if l.needsUserNamespace() {
		return nil // nsenter does it
	}
	if l.Isolation != nil {
		if err := joinNamespace(main, "net"); err != nil {
			return err
		}
	}
	return joinNamespace(main, "mnt")
}

// wait copies the command's streams until it ends, or kills it when ctx ends. It returns the results of Exec.
func (e *execution) wait(ctx context.Context) (int, error) {
	pid := e.cmd.Process.Pid
	resetOOMScore(pid)
	signalGroup := func(sig task.Signal) { _ = unix.Kill(-pid, unix.Signal(sig)) } // fails once it has ended
	e.streams.copy(e.command, signalGroup)
	ended := make(chan error, 1)
	go func() { ended <- e.cmd.Wait() }()
	var waitErr error
	select {
	case waitErr = <-ended:
		e.streams.end(ctx)
	case <-ctx.Done():
		defer e.streams.end(ctx) // after it has been killed below
	}
	if ctx.Err() != nil {
		if err := proctree.KillMarked(context.WithoutCancel(ctx), e.mark); err != nil {
			return -1, execError(e.taskID, e.command, fmt.Errorf("it cannot be killed: %w", err))
		}
		return -1, ctx.Err()
	}
	code, err := e.result(waitErr)
	if err != nil {
		return -1, execError(e.taskID, e.command, err)
	}
	return code, nil
}

// signalExitBase is added to the number of the signal that has killed a process to get its exit code, as in a shell.
const signalExitBase = 128

// result returns the exit code of a command that has ended by itself.
func (e *execution) result(waitErr error) (int, error) {
	if e.command.Whole {
		stdout := e.streams.outputs[0]
		if stdout.failure != nil { // this says more than the SIGPIPE that it has caused
			return -1, stdout.failure
		}
		if waitErr == nil && stdout.lingers {
			return -1, fmt.Errorf("%w: a background process may still write to it", task.ErrCutShort)
		}
	}
	exit, isExit := errors.AsType[*exec.ExitError](waitErr)
	if !isExit {
		return 0, waitErr
	}
	if exit.ExitCode() < 0 {
		return signalExitBase + int(exit.Sys().(syscall.WaitStatus).Signal()), nil
	}
	return exit.ExitCode(), nil
}

// change applies a command's own user, folder and variables. l must not be saved after that.
func (l *launch) change(c *task.Command) error {
	if c.User != "" {
		l.Groups = nil
		home, err := l.setUser(c.User)
		if err != nil {
			return err
		}
		l.Env = slices.DeleteFunc(l.Env, func(e string) bool { return strings.HasPrefix(e, "HOME=") })
		l.Env = append(l.Env, "HOME="+home)
	}
	if filepath.IsAbs(c.Workdir) {
		l.Dir = c.Workdir
	} else {
		l.Dir = filepath.Join(l.Dir, c.Workdir)
	}
	l.Env = append(l.Env, c.Env...)
	return nil
}
