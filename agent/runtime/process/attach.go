package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/task"
	"orch/engine/api"
)

// stdinFile is the named pipe in a task's folder that is its standard input.
const stdinFile = "stdin"

// input returns the command's standard input. It has a pipe open for writing, too, so that its input never ends.
func (s *supervisor) input() (*os.File, error) {
	if !s.launch.Stdin {
		return os.Open(os.DevNull)
	}
	path := filepath.Join(s.dir, stdinFile)
	if err := unix.Mkfifo(path, 0o600); err != nil && !errors.Is(err, os.ErrExist) {
		return nil, fmt.Errorf("cannot create its standard input: %w", err)
	}
	return os.OpenFile(path, os.O_RDWR, 0)
}

// Attach implements worker.Runtime. The output is that of the task's log, so it comes in whole lines.
func (r *Runtime) Attach(ctx context.Context, id string, c *task.Command) error {
	from := task.LogOptions{Follow: true, Tail: -1, Since: time.Now()}
	if c.Stdin != nil {
		pipe, err := os.OpenFile(filepath.Join(r.dir(id), stdinFile), os.O_WRONLY|unix.O_NONBLOCK, 0)
		if err != nil {
			return fmt.Errorf("cannot attach to task %q: %w", id, err)
		}
		var input sync.WaitGroup
		defer input.Wait()
		defer pipe.Close()
		defer c.Stdin.Close()
		input.Go(func() { _, _ = io.Copy(pipe, c.Stdin) }) // fails once the task has ended
	}
	return r.Logs(ctx, id, from, func(l task.Line) error {
		to := c.Stdout
		if l.Stream == api.StreamStderr {
			to = c.Stderr
		}
		_, err := fmt.Fprintf(to, "%s\n", l.Text)
		return err
	})
}
