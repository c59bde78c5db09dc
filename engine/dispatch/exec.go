package dispatch

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

const (
	// commandTimeout is the default timeout of commands.
	commandTimeout = 10 * time.Second
	// answerTimeout is how long after a command's timeout the agent may report that it killed the
	// command. Agents that are too old for commands never answer.
	answerTimeout = 2 * time.Second
)

// Exec runs a command in a task on a node, both given by id, and returns its result. After timeout
// the command is killed; 0: 10 s. output is the last 16 KiB that it printed, also if it was killed.
//
// Exec returns an error, and -1 as exitCode, if the command did not run to its end: the task isn't on
// the node, the command could not start or took too long, the node is not connected or does not
// answer, or ctx ended. If the node disconnected or did not answer, or ctx ended, the command may have
// run. A command that exits with another code than 0 is not an error.
func (d *Dispatcher) Exec(
	ctx context.Context, node, task string, argv []string, timeout time.Duration,
) (exitCode int32, output string, err error) {
	if timeout <= 0 {
		timeout = commandTimeout
	}
	id, result := d.commands.begin(node)
	defer d.commands.forget(id)
	s := d.queue(node, &api.EngineMessage{Kind: &api.EngineMessage_Exec{Exec: &api.ExecRequest{
		Id: id, TaskId: task, Command: argv, Timeout: durationpb.New(timeout),
	}}})
	if s == nil {
		return -1, "", fmt.Errorf("node %s is not connected", d.nodeName(node))
	}
	late := time.NewTimer(timeout + answerTimeout)
	defer late.Stop()
	select {
	case r := <-result:
		return execResults(r)
	case <-s.closed:
		select {
		case r := <-result: // it arrived just before the session closed
			return execResults(r)
		default:
		}
		return -1, "", fmt.Errorf("node %s is not connected any more: the command's result is unknown",
			d.nodeName(node))
	case <-late.C:
		return -1, "", fmt.Errorf("node %s did not answer within %s: its agent may be too old to run commands in tasks",
			d.nodeName(node), timeout+answerTimeout)
	case <-ctx.Done():
		return -1, "", fmt.Errorf("node %s has not returned the command's result: %w", d.nodeName(node), ctx.Err())
	}
}

// execResults turns an agent's answer into the results of Exec.
func execResults(r *api.ExecResult) (int32, string, error) {
	if r.Error != "" {
		return -1, r.Output, errors.New(r.Error)
	}
	return r.ExitCode, r.Output, nil
}
