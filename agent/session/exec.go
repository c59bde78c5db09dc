package session

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"orch/engine/api"
)

const (
	// maxCommands is how many commands run on a node at a time; more have to wait.
	maxCommands = 8
	// commandTimeout is the timeout of requests that have none.
	commandTimeout = 10 * time.Second
)

// commands runs the commands that an engine requests, concurrently with the
// session's other messages.
type commands struct {
	run     func(ctx context.Context, task string, command []string) (exit int, output string, err error)
	slots   chan struct{} // holds a value for each running command
	results chan *api.ExecResult
}

// do runs a command and sends its result to results, unless ctx, the session's, ends
// before that.
func (c *commands) do(ctx context.Context, req *api.ExecRequest) {
	select {
	case c.results <- c.result(ctx, req):
	case <-ctx.Done():
	}
}

func (c *commands) result(ctx context.Context, req *api.ExecRequest) *api.ExecResult {
	timeout := req.Timeout.AsDuration()
	if timeout <= 0 {
		timeout = commandTimeout
	}
	failed := func(output, why string) *api.ExecResult {
		return &api.ExecResult{Id: req.Id, ExitCode: -1, Output: text(output), Error: text(why)}
	}
	// The timeout includes the wait for a slot, as the engine doesn't wait longer.
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if !c.enter(ctx) {
		return failed("", fmt.Sprintf("cannot run %q in task %q: %d other commands ran on its node for %s",
			req.Command, req.TaskId, cap(c.slots), timeout))
	}
	defer func() { <-c.slots }()
	exit, output, err := c.run(ctx, req.TaskId, req.Command)
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return failed(output, fmt.Sprintf("%q in task %q was killed: it did not end within %s",
			req.Command, req.TaskId, timeout))
	case err != nil:
		return failed(output, err.Error())
	}
	return &api.ExecResult{Id: req.Id, ExitCode: int32(exit), Output: text(output)}
}

// enter waits for a slot. It returns false if ctx ends first.
func (c *commands) enter(ctx context.Context) bool {
	// A free slot wins even if ctx has ended, so that the error doesn't blame other commands.
	select {
	case c.slots <- struct{}{}:
		return true
	default:
	}
	select {
	case c.slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// text returns output as the valid UTF-8 that messages require. It is never longer
// than output.
func text(output string) string { return strings.ToValidUTF8(output, "?") }
