package transfer

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"orch/agent/volume"
	"orch/agent/volume/copier"
	"orch/agent/volume/follow"
	"orch/engine/api"
)

// tidy forgets the requests and releases the claims of operations that have ended.
func (n *Node) tidy(ctx context.Context) (complete bool) {
	n.mu.Lock()
	orders := n.loop.State().Orders
	maps.DeleteFunc(n.served, func(r request, _ *serving) bool { return r.step().rows(orders) == nil })
	n.mu.Unlock()
	return n.release(ctx, allVolumes)
}

// allVolumes is the id with which release handles the claims of every volume.
const allVolumes = ""

// release deletes the files of the operations that have ended or are committed, and undoes what failed ones wrote to
// folders and external volumes. id limits that to one volume. It returns false if something is left to retry.
func (n *Node) release(ctx context.Context, id string) (complete bool) {
	complete = true
	for _, folder := range follow.Paths(n.cfg.Dir) {
		if err := n.releaseOne(ctx, folder, id); err != nil {
			complete = false
			if ctx.Err() == nil {
				n.cfg.Logger.Warn("cannot remove what a failed move has written; retrying", "error", err)
			}
		}
	}
	return complete
}

func (n *Node) releaseOne(ctx context.Context, folder, id string) error {
	if c, _, _ := readClaim(folder); id != allVolumes && c.ID != id {
		return nil
	}
	unlock, err := n.claiming.Lock(ctx, folder)
	if err != nil {
		return err
	}
	defer unlock()
	now := n.loop.State()
	// A canceled pass may still be writing to the folder. tidy runs again when it has stopped.
	if now.Withdrawn(awaited) != nil {
		return nil
	}
	c, until, err := readClaim(folder)
	if err != nil { // Without a claim there is nothing to undo, but an operation may still need its saved result.
		needs := func(v *api.Volume) bool { return v.Busy() && n.folderOf(v) == folder }
		if slices.ContainsFunc(now.Orders.GetVolumes(), needs) {
			return nil
		}
		return os.RemoveAll(folder)
	}
	outcome := judge(now.Orders, n.cfg.NodeID, c.row())
	if outcome == pending {
		return nil
	}
	// If this host has joined again under another id, the move may have been committed for its earlier one. Its orders
	// don't show that, and the folder may have the volume's current data, so only the claim is deleted.
	if outcome == undo && c.Node == n.cfg.NodeID {
		err := n.undo(ctx, c, until)
		if isTransient(err) || ctx.Err() != nil {
			return fmt.Errorf("volume %s: %w", c.ID, errors.Join(err, ctx.Err()))
		}
		if err != nil {
			n.cfg.Logger.Warn("keeping what a failed move has written; delete it by hand",
				"volume", c.ID, "reason", err)
		}
	}
	return os.RemoveAll(folder)
}

// undo returns a claimed folder to the state before its operation, unless anything has changed there after until.
func (n *Node) undo(ctx context.Context, c claim, until time.Time) error {
	dir, err := n.cfg.Keeper.Folder(ctx, c.row(), 0)
	if errors.Is(err, volume.ErrAbsent) {
		return nil
	} else if err != nil {
		return transient{err}
	}
	if mark, _, err := volume.Mark(dir); err != nil || mark != c.Mark {
		return errors.Join(err, fmt.Errorf("%s is another folder now", dir))
	}
	if _, err := n.run(ctx, job{Kind: clean, Dir: dir, Until: until}, nil, nil); err != nil {
		return err
	}
	switch {
	case !c.Created: // It was there before, but the copier has given it the source's owner and mode.
		return c.Owner.apply(dir)
	case c.Kind == api.VolumeFolder:
		return os.Remove(dir)
	}
	if err := n.cfg.Keeper.RemoveExternal(ctx, c.row()); err != nil { // the prepared task may not be removed yet
		return transient{err}
	}
	return nil
}

// cleanUnchanged empties a folder, unless something in it has changed after until: that isn't the operation's work.
func cleanUnchanged(ctx context.Context, dir string, until time.Time) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	err = fs.WalkDir(root.FS(), ".", func(name string, e fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = e.Info()
		}
		// The top folder holds no data itself, and an interrupted attempt has changed it.
		if err == nil && name != "." && time.Unix(info.Sys().(*syscall.Stat_t).Ctim.Unix()).After(until) {
			err = fmt.Errorf("%s has changed since the move", filepath.Join(dir, name))
		}
		return err
	})
	if err != nil {
		return err
	}
	return copier.Clear(ctx, dir)
}
