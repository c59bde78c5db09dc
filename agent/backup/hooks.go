package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/agent/task"
	"orch/agent/worker"
	"orch/engine/api"
	"orch/internal/wake"
)

// withHooks calls capture between `before` and `after`. It passes the id of the task in which the run's commands run,
// or "" if there is none. The caller holds the volume's lock.
func (n *Node) withHooks(
	ctx context.Context, run *api.BackupRun, progress progressFunc, capture func(task string) error,
) error {
	id, err := n.before(ctx, run, progress)
	if err == nil {
		err = capture(id)
	}
	if err == nil {
		_, _, err = n.source(ctx, run) // a volume that vanishes meanwhile looks like an empty one
	}
	if err == nil && len(run.Spec.Before) > 0 {
		err = n.checkSameTask(run, id)
	}
	// `after` runs even if `before` has failed, which may have locked the service all the same.
	return joined(err, n.after(ctx, run, noSuccessor, progress))
}

// checkSameTask returns an error if the effect of `before` in a task may not have lasted, or if it ran in none.
func (n *Node) checkSameTask(run *api.BackupRun, id string) error {
	var running []string
	for _, t := range n.tasksOf(run.VolumeKey, run.Spec.Service) {
		if t.Running {
			running = append(running, t.Task.ID)
		}
	}
	switch {
	case id == "" && len(running) > 0:
		return fmt.Errorf("task %s has started during the backup, without its command `before`", running[0])
	case id != "" && !slices.Contains(running, id):
		return fmt.Errorf("task %s has ended during the backup, and with it the effect of its command `before`", id)
	}
	return nil
}

// before runs `before`, and makes `after` due. It returns the id of their task, or "" if there is none.
func (n *Node) before(ctx context.Context, run *api.BackupRun, progress progressFunc) (string, error) {
	id, err := n.commandTask(ctx, run, progress)
	if id == "" {
		return "", err
	}
	// The record comes first, so that the next agent runs `after` if this one is killed during `before`.
	if len(run.Spec.After) > 0 {
		d := due{Key: run.VolumeKey, Subject: run.Subject, Run: run.Id, Service: run.Spec.Service, Task: id,
			Command: run.Spec.After}
		if err := n.saveDue(d); err != nil {
			return "", fmt.Errorf("cannot record that the command `after` is due: %w", err)
		}
	}
	if len(run.Spec.Before) == 0 {
		return id, nil
	}
	progress("running the command `before`", 0, 0)
	exit, output, err := n.cfg.Worker.Exec(ctx, id, run.Spec.Before)
	return id, commandError("the command `before`", id, exit, output, err)
}

// readyTimeout is how long commands wait for a task that is starting or unhealthy. If it runs, they then try anyway.
const readyTimeout = 2 * time.Minute

// commandTask returns the id of the task for a run's commands. It returns "" if there are none, or if no task runs and
// the files can be read without one.
func (n *Node) commandTask(ctx context.Context, run *api.BackupRun, progress progressFunc) (string, error) {
	s := run.Spec
	if len(s.Before)+len(s.After)+len(s.Dump) == 0 {
		return "", nil
	}
	id := n.awaitTask(ctx, due{Key: run.VolumeKey, Service: s.Service}, noSuccessor, progress)
	if id == "" && ctx.Err() == nil && s.Consistency == api.ConsistencyDump {
		service := api.StackOfSubject(run.Subject) + "/" + s.Service
		return "", fmt.Errorf("a dump needs a running task of %s, and there is none on the volume's node; "+
			"`orch ps %[1]s` shows why", service)
	}
	if ctx.Err() != nil {
		return "", ctx.Err()
	}
	return id, nil
}

// pollInterval is how often a wait for a task looks at it.
const pollInterval = 100 * time.Millisecond

// noSuccessor is the wait for a new task when the backup has stopped none.
const noSuccessor time.Duration = 0

// awaitTask returns the id of a running task for a command, or "". It prefers d.Task, in which `before` has run, even
// if that isn't ready: `before` may have locked a database so that its health check fails. successorWait is how long
// to wait for a task that the node doesn't have yet.
func (n *Node) awaitTask(ctx context.Context, d due, successorWait time.Duration, progress progressFunc) string {
	began := time.Now()
	for {
		all := n.tasksOf(d.Key, d.Service)
		running := "" // a task that runs, but isn't ready
		if slices.ContainsFunc(all, func(t worker.Wanted) bool { return t.Running && t.Task.ID == d.Task }) {
			return d.Task
		}
		for _, t := range all {
			if t.Ready {
				return t.Task.ID
			} else if t.Running {
				running = t.Task.ID
			}
		}
		waited := time.Since(began)
		mayArrive := waited < successorWait
		mayBecomeReady := len(all) > 0 && waited < readyTimeout
		if !mayArrive && !mayBecomeReady {
			return running
		}
		progress("waiting for a task of "+d.Service, 0, 0)
		if !wake.Sleep(ctx, pollInterval) {
			return ""
		}
	}
}

// tasksOf returns the tasks of a service on this node that mount the data of the row with a key.
func (n *Node) tasksOf(key, service string) []worker.Wanted {
	row := n.row(key)
	if row == nil || row.NodeId != n.cfg.NodeID {
		return nil
	}
	return slices.DeleteFunc(n.cfg.Worker.Wanted(row.Stack(), service), func(t worker.Wanted) bool {
		return !mounts(t.Task, row)
	})
}

// mounts reports whether a task or one of its sidecars mounts a row's current generation.
func mounts(t *task.Task, row *api.Volume) bool {
	if t.Generation(row.Name()) != row.Generation {
		return false
	}
	isRow := func(m *api.Mount) bool { return m.Type == api.MountVolume && m.Source == row.Name() }
	if slices.ContainsFunc(t.Spec.GetMounts(), isRow) {
		return true
	}
	return slices.ContainsFunc(t.Spec.GetSidecars(), func(s *api.Sidecar) bool {
		return slices.ContainsFunc(s.Task.GetMounts(), isRow)
	})
}

// maxQuoted is how many bytes from the end of a command's output an error has.
const maxQuoted = 1 << 10

// commandError returns the error for the result of a command in a task, or nil if that has succeeded. The worker has
// already concealed the secrets in output, so truncating it can't expose a part of one.
func commandError(what, task string, exit int, output string, err error) error {
	output = strings.TrimSpace(output)
	if len(output) > maxQuoted {
		output = "..." + strings.ToValidUTF8(output[len(output)-maxQuoted:], "")
	}
	if output != "" {
		output = ": " + output
	}
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s was killed in task %s%s", what, task, output)
	case err != nil:
		return fmt.Errorf("%s failed in task %s: %w%s", what, task, err, output)
	case exit != 0:
		return fmt.Errorf("%s exited with code %d in task %s%s", what, exit, task, output)
	}
	return nil
}

// joined is errors.Join on one line.
func joined(first, second error) error {
	if first == nil || second == nil {
		return cmp.Or(first, second)
	}
	return fmt.Errorf("%w; and %w", first, second)
}
