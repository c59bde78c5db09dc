package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"orch/agent/task"
	"orch/agent/volume/follow"
	"orch/engine/api"
	"orch/internal/atomicfile"
	"orch/internal/wake"
)

// due is a command `after` that has yet to run. Its file is written before `before` runs, and outlives the run.
//
// A volume has one such file, which only the holder of the volume's lock changes. A new run first tries the command
// that it finds there (catchUp). If that stays due, the run replaces it with its own `after`, which then cleans up for
// both: it is the same command, unless the user has changed the backup.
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
func (n *Node) allDue() []due {
	var all []due
	for _, path := range follow.Paths(filepath.Join(n.cfg.Dir, afterFolder)) {
		d, err := loadDue(path)
		if err != nil {
			// A step has just removed the file. If it is damaged instead, the volume's next backup replaces it, or
			// fails with this error in Node.after.
			continue
		}
		all = append(all, d)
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
	case err != nil:
		return fmt.Errorf("cannot read which command `after` is due: %w", err)
	case d.Run != run.Id: // An earlier run's command is left to runOverdue, as its failure must not fail this run.
		return nil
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
	d, err := loadDue(n.dueFile(key))
	if err != nil {
		return // Usually nothing is due. For a damaged file, see allDue.
	}
	if len(n.tasksOf(key, d.Service)) == 0 {
		return // The service may be stopped for days, and each attempt would log a failure.
	}
	err = n.runDue(ctx, d, noSuccessor, progress)
	n.logFailure(d, err)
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
	// A canceled run must still undo its `before`, so only the timeout and the agent's end stop the command.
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
