package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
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
	wrap := func(err error) error {
		return fmt.Errorf("cannot run %q in task %q: %w", c.Argv[0], id, r.plain(err))
	}
	name := containerName(r.cfg.Cluster, id)
	mark := proctree.NewMark()
	execID, code, err := r.exec(ctx, name, c, mark)
	if err == nil {
		return code, nil
	}
	if execID != "" { // the command may still run, although ctx has ended or its output can't be written
		if err := r.killExec(context.WithoutCancel(ctx), name, execID, mark); err != nil {
			return -1, wrap(fmt.Errorf("it cannot be killed: %w", err))
		}
		if ctx.Err() != nil {
			return -1, ctx.Err()
		}
	}
	if isNotFound(err) {
		err = errNotRunning
	}
	return code, wrap(err)
}

// exec runs a command in a container to its end. id is the command's id in Docker, or "" if it can't have started. mark
// is put into its environment unless it's empty.
func (r *Runtime) exec(
	ctx context.Context, name string, c *task.Command, mark string,
) (id string, code int, err error) {
	o := execOptions(c, mark)
	made, err := r.docker().ContainerExecCreate(ctx, name, o)
	if err != nil {
		return "", -1, err
	}
	start := container.ExecAttachOptions{Tty: o.Tty, ConsoleSize: o.ConsoleSize}
	conn, err := r.docker().ContainerExecAttach(ctx, made.ID, start)
	if err != nil {
		return made.ID, -1, err
	}
	stopWatching := context.AfterFunc(ctx, conn.Close)
	defer stopWatching()
	var work sync.WaitGroup
	running, cancel := context.WithCancel(ctx)
	defer work.Wait() // this runs after the deferred calls below, which make the goroutines end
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
	return r.execResult(ctx, made.ID, c, out)
}

// execOptions returns the request that creates a command.
func execOptions(c *task.Command, mark string) container.ExecOptions {
	o := container.ExecOptions{
		Cmd: c.Argv, Env: c.Env, User: c.User, WorkingDir: c.Workdir,
		AttachStdin: c.Stdin != nil, AttachStdout: true, AttachStderr: true,
	}
	if mark != "" {
		o.Env = append(slices.Clip(o.Env), mark)
	}
	if c.Terminal != nil {
		size := c.Terminal.OrDefault()
		o.Tty = true
		o.ConsoleSize = &[2]uint{uint(size.Rows), uint(size.Columns)}
	}
	return o
}

// execResult returns the results of exec for a command whose output has ended.
func (r *Runtime) execResult(
	ctx context.Context, execID string, c *task.Command, out *startOutput,
) (id string, code int, err error) {
	info, err := r.endedExec(ctx, execID)
	if err != nil {
		return execID, info.ExitCode, err
	}
	if info.Running && c.Terminal == nil { // with a terminal, the operator may have detached
		return execID, -1, fmt.Errorf("%w: the connection to Docker ended before the command did", task.ErrCutShort)
	}
	if info.Pid == 0 && out.held != nil { // it never had a process, so the output is Docker's reason for that
		code, err = notStarted(c.Argv[0], string(out.held))
		return "", code, err
	}
	return execID, info.ExitCode, out.release()
}

// outlasts waits until a command's process has run for limit, and reports whether it still does. Most commands end
// before it asks Docker for the first time.
func (r *Runtime) outlasts(ctx context.Context, exec string, limit time.Duration) bool {
	interval := min(limit/4, time.Second/2)
	for wake.Sleep(ctx, interval) {
		info, err := r.docker().ContainerExecInspect(ctx, exec)
		if err != nil || info.Pid <= 0 {
			continue // the time that Docker takes to start the process doesn't count
		}
		if !wake.Sleep(ctx, limit-interval) { // it may have started right after the previous poll
			return false
		}
		if !r.seesProcesses(ctx) {
			return true
		}
		// A slow Docker also reports the end late, so /proc decides.
		return isVisible(info.Pid, info.ContainerID)
	}
	return false
}

// execPollInterval is how often Docker is polled for a command's state. It has no call that waits for a command.
const execPollInterval = 50 * time.Millisecond

// endedExec returns the state of a command whose output has ended, once it has ended too, or as it is after a second.
// Until then, its exit code reads as 0.
func (r *Runtime) endedExec(ctx context.Context, exec string) (container.ExecInspect, error) {
	polling, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for {
		info, err := r.docker().ContainerExecInspect(ctx, exec)
		if err != nil || !info.Running || !wake.Sleep(polling, execPollInterval) {
			return info, err
		}
	}
}

// resizeTimeout is how long after its start a command may refuse a new size.
const resizeTimeout = 2 * time.Second

// controlExec passes sizes and signals on to a command until ctx ends.
func (r *Runtime) controlExec(ctx context.Context, exec, mark string, c *task.Command) {
	if c.Terminal != nil {
		r.resizeExec(ctx, exec, *c.Terminal) // Docker before version 23 ignores the initial size
	}
	for {
		select {
		case size := <-c.Sizes:
			r.resizeExec(ctx, exec, size)
		case signal := <-c.Signals:
			if err := r.signalExec(ctx, exec, mark, signal); err != nil && ctx.Err() == nil {
				r.log.Warn("cannot send a signal to a command in a task", "signal", int(signal), "error", r.plain(err))
			}
		case <-ctx.Done():
			return
		}
	}
}

// resizeExec sets the size of a command's terminal. It retries, as Docker refuses that until the command has started.
func (r *Runtime) resizeExec(ctx context.Context, exec string, size task.Size) {
	ctx, cancel := context.WithTimeout(ctx, resizeTimeout)
	defer cancel()
	size = size.OrDefault()
	to := container.ResizeOptions{Height: uint(size.Rows), Width: uint(size.Columns)}
	for r.docker().ContainerExecResize(ctx, exec, to) != nil {
		if !wake.Sleep(ctx, execPollInterval) {
			return
		}
	}
}
