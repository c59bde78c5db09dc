package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/atomicfile"
)

// The entries of Config.Dir.
const (
	runsFolder   = "runs"      // has a folder for each run, see folderOf
	afterFolder  = "after"     // has a file for each command that is due
	copiesFolder = "snapshots" // see localcopy.Store
	cacheFolder  = "cache"     // restic's
)

func nameOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:12])
}

// folderOf returns the folder for the files of a run, which may not exist yet. It outlives steps and the agent, and is
// removed once the orders lack the run.
func (n *Node) folderOf(run *api.BackupRun) string {
	return filepath.Join(n.cfg.Dir, runsFolder, nameOf(run.Id))
}

func (n *Node) runFolders() (all []string) {
	entries, _ := os.ReadDir(filepath.Join(n.cfg.Dir, runsFolder)) // most nodes have none
	for _, e := range entries {
		all = append(all, filepath.Join(n.cfg.Dir, runsFolder, e.Name()))
	}
	return all
}

func (n *Node) resultFile(run *api.BackupRun, step string) string {
	return filepath.Join(n.folderOf(run), "result-"+nameOf(step))
}

// save keeps a result for the next agent, which must not repeat work whose report may be on its way into the log.
func (n *Node) save(run *api.BackupRun, w *api.BackupWork) {
	if err := writeMessage(n.resultFile(run, w.Step), w); err != nil {
		n.cfg.Logger.Warn("cannot save the result of a run; a restart would repeat it", "volume", run.Subject,
			"run", run.Id, "error", err)
	}
}

// load returns the saved result of a step of a run, or nil.
func (n *Node) load(run *api.BackupRun, step string) *api.BackupWork {
	w := &api.BackupWork{}
	b, err := os.ReadFile(n.resultFile(run, step))
	if err != nil || proto.Unmarshal(b, w) != nil || w.Run != run.Id || w.Step != step {
		return nil
	}
	return w
}

func writeMessage(path string, m proto.Message) error {
	b, err := proto.Marshal(m)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return atomicfile.WriteFile(path, b, 0o600)
}

// tidy removes the folders of runs that have ended, until ctx ends.
func (n *Node) tidy(ctx context.Context) {
	n.untidy.Each(ctx, func() {
		n.releaseCopies()
		for _, folder := range n.runFolders() {
			if !n.isOver(folder) {
				continue
			}
			if err := removeAll(folder); err != nil {
				n.cfg.Logger.Warn("cannot remove the files of a run", "folder", folder, "error", err)
			}
		}
	})
}

// isOver reports whether the run of a folder is known to have ended, and all work on it, too.
func (n *Node) isOver(folder string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.orders != nil && !n.hasRun(func(run *api.BackupRun) bool { return n.folderOf(run) == folder })
}

// hasRun reports whether is holds for a run that is ordered or that the node still works on; n.mu is held.
func (n *Node) hasRun(is func(*api.BackupRun) bool) bool {
	for s := range n.active {
		if is(s.order.Run) {
			return true
		}
	}
	return slices.ContainsFunc(n.orders.GetOrders(), func(o *api.BackupOrder) bool { return is(o.Run) })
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
