package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"
	"google.golang.org/protobuf/proto"

	"orch/agent/task"
	"orch/engine/api"
)

const (
	// consoleStartTimeout is how long Docker may take to create and start a console.
	consoleStartTimeout = 2 * time.Minute
	// noDetachKeys are keys that nobody types. Docker's own would hold back Ctrl-P, which shells use for their history.
	noDetachKeys = "ctrl-^,ctrl-@,ctrl-^,ctrl-_,ctrl-^,ctrl-]"
)

// Console implements worker.Runtime. Like `docker run`, it attaches to the container before it starts it.
func (r *Runtime) Console(
	ctx context.Context, t *task.Task, c *task.Command, started func(task.Observed),
) (int, error) {
	t = withCommand(t, c)
	releaseNetworks := r.reserveNetworks(t.Stacks())
	defer releaseNetworks()
	// A call that is canceled could create the container after its removal.
	starting, cancel := context.WithTimeout(context.WithoutCancel(ctx), consoleStartTimeout)
	defer cancel()
	id, err := r.create(starting, t)
	if err != nil {
		return -1, fmt.Errorf("cannot create task %q: %w", t.ID, r.plain(err))
	}
	conn, err := r.docker().ContainerAttach(ctx, id, container.AttachOptions{
		Stream: true, Stdin: c.Stdin != nil, Stdout: true, Stderr: true, DetachKeys: noDetachKeys,
	})
	if err != nil {
		return -1, fmt.Errorf("cannot attach to task %q: %w", t.ID, r.plain(err))
	}
	var work sync.WaitGroup
	defer work.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(ctx, conn.Close)
	if err := r.docker().ContainerStart(starting, id, container.StartOptions{}); err != nil {
		code, err := notStarted(programIn(err.Error()), networkError(r.plain(err)).Error())
		return code, fmt.Errorf("cannot start task %q: %w", t.ID, err)
	}
	seen, err := r.Inspect(ctx, t.ID)
	if err != nil {
		return -1, err
	}
	started(seen)
	if c.Terminal != nil {
		r.resize(ctx, id, *c.Terminal) // Docker before version 23 ignores the initial size
		work.Go(func() { r.resizeContainer(ctx, id, c.Sizes) })
	}
	work.Go(func() { r.passSignals(ctx, t.ID, c.Signals) })
	if c.Stdin != nil {
		defer c.Stdin.Close()
		work.Go(func() {
			_, _ = io.Copy(conn.Conn, c.Stdin) // fails if the command doesn't read all of it
			_ = conn.CloseWrite()
		})
	}
	if c.Terminal != nil {
		_, err = io.Copy(c.Stdout, conn.Reader)
	} else {
		_, err = stdcopy.StdCopy(c.Stdout, c.Stderr, conn.Reader)
	}
	if err != nil && !errors.Is(err, syscall.ECONNRESET) { // which only means that some input was left
		return -1, err
	}
	return r.waitForConsole(ctx, t.ID)
}

// waitForConsole waits until a console has ended, and returns its exit code.
func (r *Runtime) waitForConsole(ctx context.Context, id string) (int, error) {
	seen, err := r.Wait(ctx, id)
	code := int(seen.Code())
	if err != nil {
		return code, err
	}
	if seen.Phase != task.Exited {
		return code, errors.New("something other than orch has removed its container")
	}
	if seen.Error != "" {
		return code, errors.New(seen.Error)
	}
	return code, nil
}

// withCommand returns a copy of a console's task that runs an operator's command, and keeps no log.
func withCommand(t *task.Task, c *task.Command) *task.Task {
	s := proto.CloneOf(t.Spec)
	if c.SkipEntrypoint {
		s.Entrypoint = c.Argv
		s.Command = nil
	} else {
		s.Command = c.Argv
	}
	s.User = cmp.Or(c.User, s.User)
	s.Workdir = cmp.Or(c.Workdir, s.Workdir)
	s.Stdin = c.Stdin != nil
	s.Tty = c.Terminal != nil
	s.Log = &api.LogPolicy{Driver: "none"}
	for _, e := range c.Env {
		name, value, _ := strings.Cut(e, "=")
		proto.Merge(s, &api.TaskSpec{Env: map[string]string{name: value}})
	}
	console := *t
	console.Spec = s
	console.Terminal = c.Terminal
	return &console
}

// programIn returns the program that a reason for notStarted names. It may be the entrypoint of the image.
func programIn(reason string) string {
	_, rest, _ := strings.Cut(reason, `exec: "`)
	name, _, _ := strings.Cut(rest, `"`)
	return cmp.Or(name, "such program")
}

// passSignals sends signals to a task's first process until ctx ends.
func (r *Runtime) passSignals(ctx context.Context, id string, signals <-chan task.Signal) {
	for {
		select {
		case s := <-signals:
			_ = r.Signal(ctx, id, strconv.Itoa(int(s))) // fails once the task has ended
		case <-ctx.Done():
			return
		}
	}
}
