package backup

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"orch/agent/volume/follow"
	"orch/engine/api"
)

// The entries of Config.Dir.
const (
	runsFolder   = "runs"      // has a folder for each run, see folderOf
	afterFolder  = "after"     // has a file for each command that is due
	copiesFolder = "snapshots" // see localcopy.Store
	cacheFolder  = "cache"     // restic's
)

// folderOf returns the folder for the files of a run, which may not exist yet. It outlives steps and the agent, and is
// removed once the orders lack the run.
func (n *Node) folderOf(run *api.BackupRun) string {
	return filepath.Join(n.cfg.Dir, runsFolder, follow.FileName(run.Id))
}

func (n *Node) runFolders() []string { return follow.Paths(filepath.Join(n.cfg.Dir, runsFolder)) }

func (n *Node) resultFile(run *api.BackupRun, step string) string {
	return filepath.Join(n.folderOf(run), "result-"+follow.FileName(step))
}

// savedResult returns the saved result of a step of a run, or nil.
func (n *Node) savedResult(run *api.BackupRun, step string) *api.BackupWork {
	w := &api.BackupWork{}
	if follow.Load(n.resultFile(run, step), w) && w.Run == run.Id && w.Step == step {
		return w
	}
	return nil
}

// tidy removes the folders of runs that have ended. If that fails, the next orders are soon enough to try again.
func (n *Node) tidy(context.Context) (complete bool) {
	n.releaseCopies()
	for _, folder := range n.runFolders() {
		if n.hasRun(func(run *api.BackupRun) bool { return n.folderOf(run) == folder }) {
			continue
		}
		if err := removeAll(folder); err != nil {
			n.cfg.Logger.Warn("cannot remove the files of a run", "folder", folder, "error", err)
		}
	}
	return true
}

// hasRun reports whether is holds for a run that is ordered or that the node still works on.
func (n *Node) hasRun(is func(*api.BackupRun) bool) bool {
	now := n.loop.State()
	for w := range now.Active {
		if is(w.Step.order.Run) {
			return true
		}
	}
	return slices.ContainsFunc(now.Orders.GetOrders(), func(o *api.BackupOrder) bool { return is(o.Run) })
}

// removeAll is os.RemoveAll for copies of volumes, which may have folders that their owner can't write to.
func removeAll(path string) error {
	if os.RemoveAll(path) == nil {
		return nil
	}
	_ = filepath.WalkDir(path, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			_ = os.Chmod(path, 0o700) // if it fails, so does the removal
		}
		return nil
	})
	return os.RemoveAll(path)
}
