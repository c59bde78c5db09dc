package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/backup/scratch"
	"orch/agent/volume"
	"orch/agent/volume/copier"
	"orch/agent/volume/follow"
	"orch/engine/api"
	"orch/internal/atomicfile"
	"orch/internal/restic"
	"orch/internal/wake"
)

// restore fills the generation that a row's operation brings to this node.
func (n *Node) restore(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	// This comes first, because it removes the task of an agent that was killed, which may still write to the folder.
	space, err := n.cfg.Scratch.Open(ctx, follow.FileName(o.Run.Id))
	if err != nil {
		return nil, err
	}
	defer space.Close()
	for _, service := range n.servicesOfRestore(o) {
		if err := n.checkNotHidden(o.Run, service); err != nil {
			return nil, err
		}
	}
	folder, mark, err := n.claimIncoming(ctx, o.Run)
	if err != nil {
		return nil, err
	}
	work := &api.BackupWork{Mark: mark, Size: o.Run.Backup.Size, Files: o.Run.Backup.Files}
	err = withRoom(ctx, folder, o.Run.Backup, func(ctx context.Context) error {
		return syncing(ctx, folder, func() error {
			defer progress("writing to the disk", o.Run.Backup.Size, o.Run.Backup.Size)
			err := n.fill(ctx, o, space, folder, progress)
			if err == nil && o.Run.Replay != nil {
				work.Replayed, err = replay(ctx, o, space, folder, progress)
			}
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return work, nil
}

// servicesOfRestore returns the names of the services whose data a restore replaces.
func (n *Node) servicesOfRestore(o *api.BackupOrder) (names []string) {
	if o.Run.Replay == nil {
		return []string{cmp.Or(o.Loader.GetService(), o.Run.Backup.GetSpec().GetService())}
	}
	// The backup only names the history's service.
	for _, slot := range n.row(o.Run.VolumeKey).GetSlots() { // such as shop/db.1
		name, _, _ := strings.Cut(filepath.Base(slot), ".")
		names = append(names, name)
	}
	return names
}

// claimIncoming returns the folder that a restore fills, which is empty, and its mark. It only empties a folder that
// was empty when the run first saw it: a cluster that was restored may give out a generation a second time.
func (n *Node) claimIncoming(ctx context.Context, run *api.BackupRun) (folder, mark string, err error) {
	row := n.row(run.VolumeKey)
	op := row.GetOperation()
	isRestoring := row.Busy() && op.Step == api.VolumeRestoring
	if !isRestoring || op.Id != run.Operation || op.Generation != run.Generation {
		return "", "", errors.New("its operation has ended; `orch events` shows why")
	}
	if folder, _, err = n.cfg.Keeper.Create(ctx, row); err != nil {
		return "", "", err
	}
	mark, empty, err := volume.Mark(folder)
	if err != nil {
		return "", "", err
	}
	claim := filepath.Join(n.folderOf(run), "claim")
	// If an interrupted attempt of this run has claimed this very folder, all that is in it comes from that attempt.
	if claimed, _ := os.ReadFile(claim); string(claimed) == mark {
		return folder, mark, copier.Clear(ctx, folder)
	}
	if !empty {
		return "", "", fmt.Errorf("%s is not empty, and orch overwrites nothing: restore the volume again, which "+
			"uses another folder", folder)
	}
	if err := os.MkdirAll(n.folderOf(run), 0o700); err != nil {
		return "", "", err
	}
	return folder, mark, atomicfile.WriteFile(claim, []byte(mark), 0o600)
}

// fill gives an empty folder the data of an order's backup.
func (n *Node) fill(
	ctx context.Context, o *api.BackupOrder, space *scratch.Space, folder string, progress progressFunc,
) error {
	b, repo := o.Run.Backup, n.repositoryOf(o)
	// A verification leaves a damaged index to the next backup. A restore can't: a lost volume gets no more backups.
	repo.RepairsIndex = o.Run.Kind != api.RunVerify
	if b.GetSpec().GetConsistency() == api.ConsistencyDump {
		l := &loader{order: o, repo: repo, space: space, data: dataOf(o, folder), progress: progress}
		return l.run(ctx)
	}
	progress("restoring", 0, b.Size)
	advance := func(p restic.Progress) { progress("restoring", min(p.Done, b.Size), b.Size) }
	return restoreFiles(ctx, repo, b, folder, advance)
}

// dataOf returns a folder as the data of the volume that the tasks of an order mount.
func dataOf(o *api.BackupOrder, folder string) scratch.Data {
	return scratch.Data{Volume: cmp.Or(o.LoaderVolume, (&api.Volume{Id: o.Run.Subject}).Name()), Folder: folder}
}

// syncPause is the time between two syncs while a folder is being filled.
const syncPause = 250 * time.Millisecond

// syncing returns once all that write has written to a folder is on the disk. It also syncs meanwhile, so that little
// is left at the end: the kernel alone would wait until a tenth of the memory is dirty.
func syncing(ctx context.Context, folder string, write func() error) error {
	f, err := os.Open(folder) // syncfs reports the write errors since then, each once
	if err != nil {
		return err
	}
	defer f.Close()
	var failed error
	var syncs sync.WaitGroup
	writing, stop := context.WithCancel(ctx)
	syncs.Go(func() {
		for failed == nil && wake.Sleep(writing, syncPause) {
			failed = unix.Syncfs(int(f.Fd()))
		}
	})
	err = write()
	stop()
	syncs.Wait()
	if err != nil {
		return err
	}
	if err := errors.Join(failed, unix.Syncfs(int(f.Fd()))); err != nil {
		return fmt.Errorf("cannot write the restored data to the disk: %w", err)
	}
	return nil
}
