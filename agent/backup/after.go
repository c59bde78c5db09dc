package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"orch/agent/task"
	"orch/agent/volume/follow"
	"orch/engine/api"
	"orch/internal/atomicfile"
	"orch/internal/wake"
)

// due is a command `after` that has yet to run. Its file is written before `before` runs, and outlives the run.
type due struct {
	Key          string // of the volume's row
	Subject, Run string
	Service      string
	Task         string // id of the one in which `before` runs
	Command      []string
	Attempts     int // how often it was interrupted or couldn't be started
}

func (n *Node) dueFile(key string) string {
	return filepath.Join(n.cfg.Dir, afterFolder, follow.FileName(key))
}

func (n *Node) saveDue(d due) error {
	b, err := json.Marshal(d)
	if err == nil {
		err = os.MkdirAll(filepath.Join(n.cfg.Dir, afterFolder), 0o700)
	}
	if err != nil {
		return err
	}
	defer n.overdue.Set()
	return atomicfile.WriteFile(n.dueFile(d.Key), b, 0o600)
}

func loadDue(path string) (d due, err error) {
	b, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(b, &d)
	}
	return d, err
}

// allDue returns the commands that are due on this node.
func (n *Node) allDue() (all []due) {
	for _, path := range follow.Paths(filepath.Join(n.cfg.Dir, afterFolder)) {
		if d, err := loadDue(path); err == nil && n.dueFile(d.Key) == path { // Temporary files have other names.
			all = append(all, d)
		}
	}
	return all
}

const (
	// afterTimeout is how long `after` may take.
	afterTimeout = 5 * time.Minute
	// afterGrace is how long it may delay the end of the agent. The next agent runs it again.
	afterGrace = 5 * time.Second
	// successorTimeout is how long it waits for the successor of a task that was stopped for the backup.
	successorTimeout = 2 * time.Minute
	// maxAfterAttempts is how often it is tried in a running task, if it can't be started or is interrupted.
	maxAfterAttempts = 10
)

// after runs the command that is due for a run, if any, even if ctx has ended. successorWait is as for awaitTask. The
// caller holds the volume's lock.
func (n *Node) after(
	ctx context.Context, run *api.BackupRun, successorWait time.Duration, progress progressFunc,
) error {
	d, err := loadDue(n.dueFile(run.VolumeKey))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && d.Run != run.Id: // An earlier run has left it, so its failure must not fail this one.
		return nil
	case err != nil:
		return fmt.Errorf("cannot read which command `after` is due: %w", err)
	}
	err = n.runDue(ctx, d, successorWait, progress)
	if ctx.Err() != nil { // The run's result may never be reported.
		n.logFailure(d, err)
	}
	return err
}

// catchUp runs the command that an earlier run or agent has left due for a volume, if there is a task for it. The
// caller holds the volume's lock.
func (n *Node) catchUp(ctx context.Context, key string, progress progressFunc) {
	if d, err := loadDue(n.dueFile(key)); err == nil && len(n.tasksOf(key, d.Service)) > 0 {
		n.logFailure(d, n.runDue(ctx, d, noSuccessor, progress))
	}
}

func (n *Node) logFailure(d due, err error) {
	if err != nil {
		n.cfg.Logger.Error("cannot clean up after an interrupted backup", "volume", d.Subject, "run", d.Run,
			"error", err)
	}
}

// runDue runs a command. It stays due if there is no task for it, or if it is interrupted and has attempts left.
func (n *Node) runDue(ctx context.Context, d due, successorWait time.Duration, progress progressFunc) error {
	id := n.awaitTask(ctx, d, successorWait, progress)
	if id == "" {
		return fmt.Errorf(
			"the command `after` could not run, as no task of %s does; the node runs it once there is one", d.Service)
	}
	progress("running the command `after`", 0, 0)
	running, cancel := context.WithTimeout(context.WithoutCancel(ctx), afterTimeout)
	defer cancel()
	stopWatching := context.AfterFunc(n.life, func() {
		wake.Sleep(running, afterGrace)
		cancel()
	})
	defer stopWatching()
	exit, output, err := n.cfg.Worker.Exec(running, id, d.Command)
	failure := commandError("the command `after`", id, exit, output, err)
	isLate := errors.Is(running.Err(), context.DeadlineExceeded)
	if isLate && failure != nil {
		failure = fmt.Errorf("after %s, %w", afterTimeout, failure)
	}
	d.Attempts++
	if !isLate && wasInterrupted(exit, err) && d.Attempts < maxAfterAttempts {
		return joined(failure, n.saveDue(d))
	}
	return joined(failure, os.Remove(n.dueFile(d.Key)))
}

// wasInterrupted reports whether a command has failed through no fault of its own, so that it is worth repeating.
func wasInterrupted(exit int, err error) bool {
	if exit == killed || exit == terminated { // Its task was stopped, for example.
		return true
	}
	return err != nil && exit != task.NotFound // A program that is missing would be missing again.
}

// The exit codes after SIGKILL and SIGTERM.
const killed, terminated = 128 + 9, 128 + 15

// overdueInterval is how often commands that are due are looked at.
const overdueInterval = 2 * time.Second

// runOverdue runs the commands that no step is going to, until ctx ends.
func (n *Node) runOverdue(ctx context.Context) {
	n.overdue.Each(ctx, func() {
		all := n.allDue()
		for _, d := range all {
			if n.isOverdue(d) {
				n.runOrDrop(ctx, d)
			}
		}
		if len(all) > 0 && wake.Sleep(ctx, overdueInterval) {
			n.overdue.Set()
		}
	})
}

// isOverdue reports whether no step, now or later, takes care of a command.
func (n *Node) isOverdue(d due) bool {
	now := n.loop.State()
	for w := range now.Active {
		if run := w.Step.order.Run; run.Kind == api.RunBackup && run.VolumeKey == d.Key {
			return false
		}
	}
	if now.Orders == nil { // The agent has just started, and the run may still be going on.
		return false
	}
	// With the consistency "stop", no step is active while the engine stops the tasks, but a later one runs `after`.
	return !slices.ContainsFunc(now.Orders.Orders, func(o *api.BackupOrder) bool {
		return o.Run.Id == d.Run && mayContinue(o.Run, now.Steps[d.Run])
	})
}

// mayContinue reports whether a run may have further steps. current is its step on this node, or nil.
func mayContinue(run *api.BackupRun, current *follow.Work[api.BackupOrders, *step]) bool {
	if run.Work.GetError() != "" {
		return false
	}
	if current != nil && current.Step.result.Load().GetError() != "" { // The engine has yet to learn of it.
		return false
	}
	return run.Deadline == nil || time.Now().Before(run.Deadline.AsTime())
}

// runOrDrop runs a command if there is a task for it, and gives it up if its volume has left this node.
func (n *Node) runOrDrop(ctx context.Context, d due) {
	unlock, err := n.volumes.Lock(ctx, d.Key)
	if err != nil {
		return
	}
	defer unlock()
	orders, _ := n.cfg.Keeper.Orders()
	switch row := n.row(d.Key); {
	case orders == nil: // It isn't known yet where the volume is.
		return
	case !n.isOverdue(d): // A step has started during the wait for the lock.
		return
	case row == nil || row.NodeId != n.cfg.NodeID || row.InTrash():
		gone := errors.New("the command `after` never ran, and the volume has left this node")
		n.logFailure(d, joined(gone, os.Remove(n.dueFile(d.Key))))
	default:
		n.catchUp(ctx, d.Key, func(string, uint64, uint64) {})
	}
}
