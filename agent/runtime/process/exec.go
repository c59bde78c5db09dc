package process

import (
	"context"
	"errors"
	"fmt"
	"os"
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
	fail := func(err error) (int, error) {
		return -1, fmt.Errorf("cannot run %q in task %q: %w", c.Argv[0], id, err)
	}
	var l launch
	var st state
	dir := r.dir(id)
	if load(dir, launchFile, &l) != nil || load(dir, stateFile, &st) != nil || !st.Child.alive() {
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
	var cmd *exec.Cmd
	code, mark := -1, proctree.NewMark()
	argv, unprivileged := c.Argv, l.Isolation != nil && os.Geteuid() != 0
	if unprivileged {
		argv = throughNsenter(&l, st.Child, argv)
	}
	place := func() error {
		if !l.hasNamespace() || unprivileged {
			return nil
		}
		if l.Isolation != nil {
			if err := enterOf(st.Child, "net"); err != nil {
				return err
			}
		}
		return enterOf(st.Child, "mnt")
	}
	err = inTask(&l, len(l.Cgroup.procs()) > 0, place, func(attr *syscall.SysProcAttr) error {
		path, err := l.find(argv[0])
		if err != nil {
			code = task.NotFound
			return err
		}
		if c.Terminal != nil {
			attr.Setpgid, attr.Setsid, attr.Setctty = false, true, true // a session has a process group of its own
		}
		cmd = exec.Command(path, argv[1:]...)
		cmd.Args[0] = argv[0]
		cmd.Dir, cmd.Env, cmd.SysProcAttr = l.Dir, append(l.Env, mark), attr
		cmd.Stdout, cmd.Stderr = s.out, s.err
		if s.in != nil {
			cmd.Stdin = s.in
		}
		return cmd.Start()
	})
	unlock()
	if err != nil {
		s.abandon()
		_, err = fail(err)
		return code, err
	}
	resetOOMScore(cmd.Process.Pid)
	s.copy(c, func(sig task.Signal) { _ = unix.Kill(-cmd.Process.Pid, unix.Signal(sig)) }) // fails once it has ended
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case err = <-ended:
		s.end(ctx)
	case <-ctx.Done():
		defer s.end(ctx) // once it is killed
	}
	if ctx.Err() != nil {
		if err := proctree.KillMarked(context.WithoutCancel(ctx), mark); err != nil {
			return fail(fmt.Errorf("it cannot be killed: %w", err))
		}
		return -1, ctx.Err()
	}
	var exit *exec.ExitError
	switch {
	case c.Whole && s.outputs[0].failure != nil: // which is why it has got a SIGPIPE
		return fail(s.outputs[0].failure)
	case c.Whole && err == nil && s.outputs[0].lingers:
		return fail(fmt.Errorf("%w: a background process may still write to it", task.ErrCutShort))
	case errors.As(err, &exit):
		if exit.ExitCode() < 0 {
			return 128 + int(exit.Sys().(syscall.WaitStatus).Signal()), nil
		}
		return exit.ExitCode(), nil
	case err != nil:
		return fail(err)
	}
	return 0, nil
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
