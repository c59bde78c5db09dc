package scratch

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/atomicfile"
	"orch/internal/conceal"
)

// Task is the task of a space. Its errors have the end of its output, which may contain secrets.
type Task struct {
	runtime Runtime
	t       *task.Task
	ports   []*api.PortSpec
	started task.Observed
}

// Failure is the error of a program that has run and failed by itself, and not because of its host. A verification
// takes it as proof that the backup is bad. So a kill, or a runtime that fails, must give a plain error instead.
type Failure string

// Error implements error.
func (f Failure) Error() string { return string(f) }

// Start starts the task of an assignment on data, after removing the space's earlier task. Url placeholders must be
// resolved. progress gets the progress of a pull.
func (s *Space) Start(ctx context.Context, as *api.Assignment, data Data, progress func(string)) (*Task, error) {
	i := slices.IndexFunc(s.r.cfg.Runtimes, func(r Runtime) bool { return r.Name() == as.GetSpec().GetRuntime() })
	if i < 0 {
		return nil, fmt.Errorf("this node has no runtime %q", as.GetSpec().GetRuntime())
	}
	runtime := s.r.cfg.Runtimes[i]
	switch shares, err := runtime.SharesFiles(ctx); {
	case err != nil:
		return nil, err
	case !shares:
		return nil, errors.New("the Docker daemon of this node doesn't see its files: choose another node with --node")
	case runtime.Name() == api.RuntimeDocker && os.Geteuid() != 0:
		return nil, errors.New("only root can read and remove the files of containers: run orch as root on this node")
	}
	if err := s.RemoveTask(ctx); err != nil {
		return nil, err
	}
	t, err := s.isolated(as, data)
	if err != nil {
		return nil, err
	}
	// The marker precedes the task, so that the next agent finds the task if this one is killed.
	if err := atomicfile.WriteFile(s.marker(runtime.Name()), nil, 0o600); err != nil {
		return nil, err
	}
	if err := runtime.Prepare(ctx, t, progress); err != nil {
		return nil, err
	}
	// A call that is canceled could create the task after its removal.
	starting, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()
	started, err := runtime.Start(starting, t)
	return &Task{runtime: runtime, t: t, ports: as.Ports, started: started}, err
}

// Started returns what the runtime has observed when it started the task.
func (t *Task) Started() task.Observed { return t.started }

// Wait waits until the task ends, and returns an error unless it exits with 0. timeout is how long it may run; 0: until
// ctx ends.
func (t *Task) Wait(ctx context.Context, timeout time.Duration) error {
	within, cancel := ctx, func() {}
	if timeout > 0 {
		within, cancel = context.WithTimeout(ctx, timeout)
	}
	defer cancel()
	o, err := t.runtime.Wait(within, t.t.ID)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil && within.Err() != nil:
		if err := t.checkRunning(ctx); err != nil { // a runtime that hangs reports no end either
			return fmt.Errorf("it is unknown whether it ended within its timeout of %s: %v", timeout, err)
		}
		return Failure(fmt.Sprintf("it did not end within its timeout of %s%s", timeout, t.output(ctx)))
	case err != nil:
		return err
	case o.Phase == task.Exited && o.ExitCode == 0 && !t.isInterrupted(ctx, o):
		return nil
	case t.isInterrupted(ctx, o) || o.Error != "" || slices.Contains(signalCodes, o.ExitCode):
		return errors.New(t.ending(ctx, o)) // something has killed it
	}
	return Failure(t.ending(ctx, o))
}

// signalCodes are the exit codes of programs that were told to stop. The last one means that a program was killed.
var signalCodes = []int{
	128 + int(syscall.SIGHUP), 128 + int(syscall.SIGINT), 128 + int(syscall.SIGQUIT), 128 + int(syscall.SIGTERM),
	killed,
}

const killed = 128 + int(syscall.SIGKILL)

// isInterrupted reports whether a task was removed, or has ended with its runtime. It may exit with 0 then.
func (t *Task) isInterrupted(ctx context.Context, o task.Observed) bool {
	started, err := t.runtime.Started(ctx)
	return o.Phase != task.Exited || err != nil || o.EndedAt.Before(started)
}

// Exec runs a command in the task with an input, and returns an error unless it exits with 0.
func (t *Task) Exec(ctx context.Context, argv []string, input io.ReadCloser) error {
	defer input.Close()
	var out task.Tail
	exit, err := t.runtime.Exec(ctx, t.t.ID, &task.Command{Argv: argv, Stdin: input, Stdout: &out, Stderr: &out})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err == nil && exit == 0:
		return nil
	}
	if ended := t.checkRunning(ctx); ended != nil {
		return fmt.Errorf("the task ended meanwhile: %w", ended)
	}
	if err != nil {
		return err
	}
	text := fmt.Sprintf("it exited with code %d%s", exit, tail(out.String()))
	if slices.Contains(signalCodes, exit) {
		return errors.New(text)
	}
	return Failure(text)
}

// checkRunning returns an error unless the task is running.
func (t *Task) checkRunning(ctx context.Context) error {
	o, err := t.runtime.Inspect(ctx, t.t.ID)
	if err == nil && o.Phase != task.Running {
		err = errors.New(t.ending(ctx, o))
	}
	return err
}

// Stop stops a task that is running, and returns an error unless that has ended in order, and so saved its data.
func (t *Task) Stop(ctx context.Context) error {
	if err := t.checkRunning(ctx); err != nil {
		return fmt.Errorf("it ended before it was told to: %w", err)
	}
	if err := t.runtime.Stop(ctx, t.t); err != nil {
		return err
	}
	o, err := t.runtime.Wait(ctx, t.t.ID)
	switch {
	case err != nil:
		return err
	case o.ExitCode == killed && o.Error == "":
		return fmt.Errorf("it was killed, as it didn't stop in time: check its stop_signal, or raise its stop_grace%s",
			t.output(ctx))
	case !hasStoppedCleanly(o):
		return errors.New(t.ending(ctx, o))
	}
	return nil
}

// hasStoppedCleanly reports whether a task that was told to stop has exited with 0, or with the code of a signal.
func hasStoppedCleanly(o task.Observed) bool {
	if o.Phase != task.Exited || o.Error != "" {
		return false
	}
	return o.ExitCode == 0 || slices.Contains(signalCodes, o.ExitCode)
}

// ending says how the task has ended.
func (t *Task) ending(ctx context.Context, o task.Observed) string {
	switch {
	case o.Phase != task.Exited:
		return "it was removed"
	case o.Error != "":
		return o.Error + t.output(ctx)
	case o.ExitCode == 0 && t.isInterrupted(ctx, o):
		return "it ended when its runtime shut down" + t.output(ctx)
	}
	return fmt.Sprintf("it exited with code %d%s", o.ExitCode, t.output(ctx))
}

const (
	// Errors have this many lines of the output, and this many bytes of each, as they go into the cluster's log.
	maxTailLines, maxTailLine = 4, 160
	// outputTimeout is how long a runtime may take to return them.
	outputTimeout = 5 * time.Second
)

// output returns the end of the task's output as the end of a message, or "".
func (t *Task) output(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, outputTimeout)
	defer cancel()
	var out task.Tail
	_ = t.runtime.Logs(ctx, t.t.ID, task.LogOptions{Tail: 4 * maxTailLines}, func(l task.Line) error {
		_, err := fmt.Fprintf(&out, "%s\n", l.Text)
		return err
	}) // the message is still right without it
	return tail(out.String())
}

func tail(output string) string {
	var lines []string
	for line := range strings.Lines(output) {
		line = strings.Join(strings.Fields(line), " ")
		if len(line) > maxTailLine {
			line = strings.ToValidUTF8(line[:maxTailLine], "") + conceal.Ellipsis
		}
		if line != "" {
			lines = append(lines, line)
		}
	}
	if len(lines) == 0 {
		return ""
	}
	text := strings.Join(lines[max(0, len(lines)-maxTailLines):], " | ")
	return "; last output: " + strings.ToValidUTF8(text, "?")
}
