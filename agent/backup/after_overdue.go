package backup

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"orch/agent/volume/follow"
	"orch/engine/api"
	"orch/internal/wake"
)

// This file runs the commands `after` that their runs have left behind, as when the agent was killed. It needs two
// kinds of orders, which the engine sends separately: those for backups (Node.loop) say which runs are still open, and
// those for volumes (Config.Keeper) say where a volume is. After the agent's start, each is nil until it has arrived.

// overdueInterval is how often commands that are due are looked at.
const overdueInterval = 2 * time.Second

// runOverdue runs the commands that no step is going to, until ctx ends. It runs one at a time, so a command that
// hangs or waits for its task delays those of other volumes, within afterTimeout and readyTimeout.
func (n *Node) runOverdue(ctx context.Context) {
	n.overdue.Each(ctx, func() {
		all := n.allDue()
		for _, d := range all {
			if n.isOverdue(d) {
				n.runOrDrop(ctx, d)
			}
		}
		// Nothing signals that a task has started or a run has ended, so the loop polls while anything is due.
		if len(all) > 0 && wake.Sleep(ctx, overdueInterval) {
			n.overdue.Set()
		}
	})
}

// isOverdue reports whether a command's run is not going to run it, and no backup is working on its volume.
func (n *Node) isOverdue(d due) bool {
	now := n.loop.State()
	for w := range now.Active {
		run := w.Step.order.Run
		if run.Kind == api.RunBackup && run.VolumeKey == d.Key {
			// The step of any run holds the volume's lock, perhaps for hours, and waiting for it would block the
			// commands of other volumes. If the step leaves the command due, a later poll finds it.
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
func (n *Node) runOrDrop(ctx context.Context, listed due) {
	unlock, err := n.volumes.Lock(ctx, listed.Key)
	if err != nil {
		return
	}
	defer unlock()
	// The command was listed without the lock. A new run may have replaced it since with its own, which must not run
	// while that run waits for its tasks to stop.
	d, err := loadDue(n.dueFile(listed.Key))
	if err != nil {
		return // A step has run it meanwhile.
	}
	if !n.isOverdue(d) {
		return
	}
	volumeOrders, _ := n.cfg.Keeper.Orders()
	if volumeOrders == nil {
		return // Without them, every volume would seem to have left.
	}
	row := n.row(d.Key)
	if row == nil || row.NodeId != n.cfg.NodeID || row.InTrash() {
		gone := errors.New("the command `after` never ran, and the volume has left this node")
		n.logFailure(d, joined(gone, os.Remove(n.dueFile(d.Key))))
		return
	}
	n.catchUp(ctx, d.Key, func(string, uint64, uint64) {})
}
