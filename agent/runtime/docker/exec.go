package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"

	"orch/agent/runtime/proctree"
	"orch/agent/task"
	"orch/internal/wake"
)

// Exec runs a command in the task's container, and kills it and its children when ctx ends. If the command ends by
// itself, its background processes keep running.
func (r *Runtime) Exec(ctx context.Context, id string, c *task.Command) (int, error) {
	if c.Copy != nil {
		return r.copy(ctx, id, c)
	}
	if len(c.Argv) == 0 {
		return -1, errors.New("no command")
	}
	if c.Whole {
		return r.execWhole(ctx, id, c)
	}
	fail := func(err error) (int, error) {
		return -1, fmt.Errorf("cannot run %q in task %q: %w", c.Argv[0], id, r.plain(err))
	}
	name, mark := containerName(r.cfg.Cluster, id), proctree.NewMark()
	made, code, err := r.exec(ctx, name, c, mark)
	if made != "" && err != nil { // ctx ended, or its output can't be written any more
		if err := r.killExec(context.WithoutCancel(ctx), name, made, mark); err != nil {
			return fail(fmt.Errorf("it cannot be killed: %w", err))
		}
		if ctx.Err() != nil {
			return -1, ctx.Err()
		}
	}
	if absent(err) {
		err = errNotRunning
	}
	if err != nil {
		_, err = fail(err)
	}
	return code, err
}

// exec runs a command in a container to its end. id is the command's id in Docker, or "" if it can't have started. mark
// is put into its environment unless it's empty.
func (r *Runtime) exec(
	ctx context.Context, name string, c *task.Command, mark string,
) (id string, code int, err error) {
	o := container.ExecOptions{
		Cmd: c.Argv, Env: c.Env, User: c.User, WorkingDir: c.Workdir,
		AttachStdin: c.Stdin != nil, AttachStdout: true, AttachStderr: true,
	}
	if mark != "" {
		o.Env = append(o.Env[:len(o.Env):len(o.Env)], mark)
	}
	if c.Terminal != nil {
		size := c.Terminal.OrDefault()
		o.Tty, o.ConsoleSize = true, &[2]uint{uint(size.Rows), uint(size.Columns)}
	}
	made, err := r.docker().ContainerExecCreate(ctx, name, o)
	if err != nil {
		return "", -1, err
	}
	start := container.ExecAttachOptions{Tty: o.Tty, ConsoleSize: o.ConsoleSize}
	conn, err := r.docker().ContainerExecAttach(ctx, made.ID, start)
	if err != nil {
		return made.ID, -1, err
	}
	defer context.AfterFunc(ctx, conn.Close)()
	var work sync.WaitGroup
	running, cancel := context.WithCancel(ctx)
	defer work.Wait()
	defer conn.Close()
	defer cancel()
	if c.Stdin != nil {
		defer c.Stdin.Close()
		work.Go(func() {
			_, _ = io.Copy(conn.Conn, c.Stdin) // fails if the command doesn't read all of it
			_ = conn.CloseWrite()
		})
	}
	work.Go(func() { r.controlExec(running, made.ID, mark, c) })
	var isLate atomic.Bool
	work.Go(func() {
		if c.Limit > 0 && r.outlasts(running, made.ID, c.Limit) {
			isLate.Store(true)
			conn.Close()
		}
	})
	out := &startOutput{to: c.Stdout}
	if o.Tty {
		_, err = io.Copy(out, conn.Reader)
	} else {
		_, err = stdcopy.StdCopy(out, c.Stderr, conn.Reader)
	}
	if isLate.Load() {
		err = context.DeadlineExceeded
	}
	if err != nil {
		return made.ID, -1, err
	}
	info, err := r.endedExec(ctx, made.ID)
	if err == nil && info.Running && !o.Tty { // with a terminal, the operator may have detached
		return made.ID, -1, fmt.Errorf("%w: the connection to Docker ended before the command did", task.ErrCutShort)
	}
	if err == nil && info.Pid == 0 && out.held != nil {
		code, err = notStarted(c.Argv[0], string(out.held))
		return "", code, err
	}
	if err == nil {
		err = out.release()
	}
	return made.ID, info.ExitCode, err
}

// outlasts waits until a command's process has run for limit, and reports whether it still does. Most commands end
// before it asks Docker for the first time.
func (r *Runtime) outlasts(ctx context.Context, exec string, limit time.Duration) bool {
	for pause := min(limit/4, time.Second/2); wake.Sleep(ctx, pause); {
		if info, err := r.docker().ContainerExecInspect(ctx, exec); err == nil && info.Pid > 0 {
			// A slow Docker also reports its end late.
			return wake.Sleep(ctx, limit-pause) && (!r.seesProcesses(ctx) || visible(info.Pid, info.ContainerID))
		}
	}
	return false
}

// endedExec returns the state of a command whose output has ended, once it has ended too, or as it is after a second.
// Until then, its exit code reads as 0.
func (r *Runtime) endedExec(ctx context.Context, exec string) (container.ExecInspect, error) {
	patient, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for {
		info, err := r.docker().ContainerExecInspect(ctx, exec)
		if err != nil || !info.Running || !wake.Sleep(patient, 50*time.Millisecond) {
			return info, err
		}
	}
}

// resizeWithin is how long after its start a command may refuse a new size.
const resizeWithin = 2 * time.Second

// controlExec passes sizes and signals on to a command until ctx ends.
func (r *Runtime) controlExec(ctx context.Context, exec, mark string, c *task.Command) {
	resize := func(size task.Size) {
		within, cancel := context.WithTimeout(ctx, resizeWithin)
		defer cancel()
		size = size.OrDefault()
		to := container.ResizeOptions{Height: uint(size.Rows), Width: uint(size.Columns)}
		for r.docker().ContainerExecResize(within, exec, to) != nil && wake.Sleep(within, resizeWithin/40) {
		}
	}
	if c.Terminal != nil {
		resize(*c.Terminal) // Docker before version 23 ignores the initial size
	}
	for {
		select {
		case size := <-c.Sizes:
			resize(size)
		case signal := <-c.Signals:
			if err := r.signalExec(ctx, exec, mark, signal); err != nil && ctx.Err() == nil {
				r.log.Warn("cannot send a signal to a command in a task", "signal", int(signal), "error", r.plain(err))
			}
		case <-ctx.Done():
			return
		}
	}
}
