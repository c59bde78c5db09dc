package docker

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stdcopy"

	"orch/agent/task"
)

// attachWriteTimeout is how long an attached operator may take no output. Docker stops a container's output meanwhile.
const attachWriteTimeout = 5 * time.Second

// Attach implements worker.Runtime. With a terminal, Docker ends the stream at Ctrl-P Ctrl-Q.
func (r *Runtime) Attach(ctx context.Context, id string, c *task.Command) error {
	name := containerName(r.cfg.Cluster, id)
	conn, err := r.docker().ContainerAttach(ctx, name, container.AttachOptions{
		Stream: true, Stdin: c.Stdin != nil, Stdout: true, Stderr: true,
	})
	if err != nil {
		return fmt.Errorf("cannot attach to task %q: %w", id, r.plain(err))
	}
	// The wait is deferred first so that it runs last: the goroutines only end once the streams are closed.
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	context.AfterFunc(ctx, conn.Close)
	if c.Stdin != nil {
		defer c.Stdin.Close()
		work.Go(func() { _, _ = io.Copy(conn.Conn, c.Stdin) }) // fails once the task has ended
	}
	if c.Terminal != nil {
		work.Go(func() { r.resizeContainer(ctx, name, c.Sizes) })
		_, err = io.Copy(timedWriter{c.Stdout, cancel}, conn.Reader)
	} else {
		_, err = stdcopy.StdCopy(timedWriter{c.Stdout, cancel}, timedWriter{c.Stderr, cancel}, conn.Reader)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// resizeContainer passes sizes on to a container's terminal until ctx ends.
func (r *Runtime) resizeContainer(ctx context.Context, name string, sizes <-chan task.Size) {
	for {
		select {
		case size := <-sizes:
			r.resize(ctx, name, size)
		case <-ctx.Done():
			return
		}
	}
}

func (r *Runtime) resize(ctx context.Context, name string, size task.Size) {
	size = size.OrDefault()
	to := container.ResizeOptions{Height: uint(size.Rows), Width: uint(size.Columns)}
	_ = r.docker().ContainerResize(ctx, name, to) // fails once the task has ended
}

// timedWriter is a writer that calls giveUp when a write takes longer than attachWriteTimeout.
type timedWriter struct {
	io.Writer
	giveUp func(error)
}

// Write implements io.Writer.
func (w timedWriter) Write(p []byte) (int, error) {
	timer := time.AfterFunc(attachWriteTimeout, func() {
		w.giveUp(fmt.Errorf("detached: the output was not read for %s, which blocks the task", attachWriteTimeout))
	})
	defer timer.Stop()
	return w.Writer.Write(p)
}
