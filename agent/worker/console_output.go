package worker

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"time"

	"orch/agent/task"
)

// abortable is a writer that fails once ctx ends, even if it is blocked. So an operator who reads no output can't keep
// a console from ending.
type abortable struct {
	ctx context.Context
	to  io.Writer
}

// Write implements io.Writer.
func (w abortable) Write(p []byte) (int, error) {
	p = bytes.Clone(p) // the write may outlast this call, after which the caller reuses p
	written := make(chan error, 1)
	go func() { // ends with the tunnel at the latest
		_, err := w.to.Write(p)
		written <- err
	}()
	select {
	case err := <-written:
		if err != nil {
			return 0, err
		}
		return len(p), nil
	case <-w.ctx.Done():
		return 0, w.ctx.Err()
	}
}

// progressTo returns a function that shows the progress of a slow preparation to the operator of a command.
func progressTo(c *task.Command) func(string) {
	last := time.Now()
	return func(text string) {
		if time.Since(last) < progressInterval {
			return
		}
		last = time.Now()
		if c.Terminal != nil {
			fmt.Fprintf(c.Stdout, "orch: %s\r\n", text)
		} else {
			fmt.Fprintf(c.Stderr, "orch: %s\n", text)
		}
	}
}
