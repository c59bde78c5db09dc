package worker

import (
	"context"
	"time"

	"orch/agent/task"
	"orch/engine/api"
)

// Runtime runs tasks. All methods are safe for concurrent use and may be called
// again after any failure. A Runtime finds its tasks by their labels or folders, so
// a restart of the agent changes nothing.
type Runtime interface {
	// Name returns the runtime's name in TaskSpec.runtime: "docker" or "process".
	Name() string
	// Facts returns the runtime's version, or why it is unusable.
	Facts(ctx context.Context) *api.RuntimeFacts
	// Prepare provides everything that Start needs: image, networks, volumes and
	// files. It passes its progress, a text for people, to progress.
	Prepare(ctx context.Context, t *task.Task, progress func(string)) error
	// CheckRoom returns an error if a disk that every new task needs is full. It doesn't ask a daemon.
	CheckRoom() error
	// Start starts the task unless it has been started before.
	Start(ctx context.Context, t *task.Task) (task.Observed, error)
	// Inspect returns the task's state; Phase is Absent if it doesn't exist.
	Inspect(ctx context.Context, id string) (task.Observed, error)
	// Wait returns once the task is not running.
	Wait(ctx context.Context, id string) (task.Observed, error)
	// Started returns when the runtime or its host last started, which no running task outlasts.
	Started(ctx context.Context) (time.Time, error)
	// Stop sends stop_signal and, after stop_grace, SIGKILL to the task's
	// processes, and returns once all have ended. It ignores a task that is absent.
	Stop(ctx context.Context, t *task.Task) error
	// Remove deletes the container, files, cgroup and log of an ended task. It
	// ignores a task that is absent.
	Remove(ctx context.Context, id string) error
	// List returns all tasks of this cluster on this node.
	List(ctx context.Context) ([]task.Observed, error)
	// Exec runs a command inside the task, and kills it with its children when ctx
	// ends. It returns once the command's output is written.
	Exec(ctx context.Context, id string, c *task.Command) (exit int, err error)
	// Attach connects the streams of c to the task's own program, until that ends, ctx does, or the operator detaches.
	// The end of c.Stdin isn't passed on, and a c.Stdout that blocks doesn't block the program for long.
	Attach(ctx context.Context, id string, c *task.Command) error
	// Console starts a prepared task with c instead of its command, and calls started once it runs. The output goes
	// only to c, from its first byte. It returns when the command or ctx ends; Remove then kills what is left.
	Console(ctx context.Context, t *task.Task, c *task.Command, started func(task.Observed)) (exit int, err error)
	// Rewrite replaces the content of those of a prepared task's files that have on_change. files are all of them.
	Rewrite(id string, files []*api.TaskFile) error
	// Signal sends a signal, such as "SIGHUP", to the first process of a running task.
	Signal(ctx context.Context, id, signal string) error
	// Logs passes the task's lines to emit, oldest first, until the log ends (with
	// Follow: until the task has ended) or emit fails. The error is
	// errors.ErrUnsupported if the log can never be read.
	Logs(ctx context.Context, id string, opt task.LogOptions, emit func(task.Line) error) error
	// Prune removes the networks of all stacks that keep doesn't contain, and with volumes
	// also their volumes with on_remove = "delete". keep has the stacks whose networks and
	// volumes tasks on this node use.
	Prune(ctx context.Context, keep map[string]bool, volumes bool) error
}
