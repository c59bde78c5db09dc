package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"orch/agent/volume/copier"
	"orch/engine/api"
	"orch/internal/restic"
)

// This file keeps what restic doesn't store of a volume: the attributes of its own folder, and the holes in its files.

// maxRootXattrs is the most bytes of extended attributes that the row of a backup gets.
const maxRootXattrs = 64 << 10

// rootOf returns the attributes of a volume's folder.
func rootOf(folder string) (*api.FolderMode, error) {
	xattrs, err := copier.Xattrs(folder)
	if err != nil {
		return nil, err
	}
	var st unix.Stat_t
	if err := unix.Stat(folder, &st); err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", folder, err)
	}
	root := &api.FolderMode{Uid: st.Uid, Gid: st.Gid, Mode: st.Mode & 0o7777}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(xattrs)) {
		root.Xattrs = append(root.Xattrs, &api.ExtendedAttribute{Name: []byte(name), Value: []byte(xattrs[name])})
		size += len(name) + len(xattrs[name])
	}
	if size > maxRootXattrs {
		return nil, fmt.Errorf("the volume's own folder has more than %d KiB of extended attributes: move them to a "+
			"file or a folder in it", maxRootXattrs>>10)
	}
	return root, nil
}

// setRoot gives a folder the attributes that the volume had.
func setRoot(folder string, root *api.FolderMode) error {
	if root == nil {
		return nil
	}
	err := os.Chown(folder, int(root.Uid), int(root.Gid))
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("only root can give the volume to its owner %d:%d: run orch as root on this node",
			root.Uid, root.Gid)
	}
	if err != nil {
		return err
	}
	if len(root.Xattrs) > 0 {
		xattrs := map[string]string{}
		for _, x := range root.Xattrs {
			xattrs[string(x.Name)] = string(x.Value)
		}
		if err := copier.SetXattrs(folder, xattrs); err != nil {
			return fmt.Errorf("%w; choose a node whose file system can store it, with --node", err)
		}
	}
	return unix.Chmod(folder, root.Mode&0o7777)
}

// allocated returns the BackupWork.allocated of a folder whose files have that size.
func allocated(ctx context.Context, folder string, size uint64) uint64 {
	holes, err := copier.Holes(ctx, folder)
	if err != nil {
		return 0 // a restore then looks for holes, but doesn't count on them
	}
	if holes >= size {
		return 1 // 0 would mean that it is unknown.
	}
	return size - holes
}

// roomFor returns how many bytes the restore of a backup needs on this node.
func roomFor(ctx context.Context, b *api.Backup) uint64 {
	if b.GetAllocated() > 0 && b.Allocated < b.Size && restic.CanRestoreSparse(ctx) {
		return b.Allocated
	}
	return b.GetSize()
}

// restoreFiles gives an empty folder the files of a backup. Zeros only become holes if the volume may have had any: a
// database writes them to reserve its space.
func restoreFiles(
	ctx context.Context, repo restic.Repository, b *api.Backup, folder string, progress func(restic.Progress),
) error {
	if len(b.Root.GetXattrs()) > 0 { // all files would inherit a default ACL that an earlier attempt has set
		if err := copier.SetXattrs(folder, nil); err != nil {
			return err
		}
	}
	// This also holds if Allocated is 0, which means that it is unknown.
	mayHaveHoles := b.Allocated < b.Size
	restoresSparse := mayHaveHoles && restic.CanRestoreSparse(ctx)
	restore := repo.Restore
	if restoresSparse {
		restore = repo.RestoreSparse
	}
	if err := restore(ctx, b.Id, folder, progress); err != nil {
		return fmt.Errorf("cannot read backup %s: %w", b.ShortID(), err)
	}
	if mayHaveHoles && !restoresSparse {
		if err := copier.PunchHoles(ctx, folder); err != nil {
			return err
		}
	}
	return setRoot(folder, b.Root)
}
