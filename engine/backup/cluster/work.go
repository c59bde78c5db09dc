package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/engine/backup/target"
	"orch/engine/state"
	"orch/internal/bytesize"
	"orch/internal/restic"
)

// work does the work of a run, and returns its result. The caller discards that if ctx has ended, so an interrupted
// check refutes no backup.
func (l *Loop) work(ctx context.Context, run *api.BackupRun) *api.BackupWork {
	started := time.Now()
	work := &api.BackupWork{Subject: run.Subject, Run: run.Id, Step: run.Step}
	if err := l.perform(ctx, run, work); err != nil {
		work.Error, work.ErrorCode = err.Error(), repository.ErrorCode(err)
	}
	work.Took = durationpb.New(time.Since(started))
	return work
}

func (l *Loop) openRepository(targetName string) (restic.Repository, error) {
	v := l.Store.View()
	t := v.BackupTarget(targetName)
	if t == nil {
		return restic.Repository{}, fmt.Errorf("there is no backup target %q any more", targetName)
	}
	opened, err := target.Repository(l.Key, t, api.ClusterSubject)
	if err != nil {
		return restic.Repository{}, err
	}
	// A repository that should have backups must not be created again.
	opened.HasBackups = v.HasBackupsOnTarget(api.ClusterSubject, t.Name)
	return repository.Open(opened, l.CacheDir), nil
}

// perform does the work of a run. It records its findings in work, also if it fails.
func (l *Loop) perform(ctx context.Context, run *api.BackupRun, work *api.BackupWork) error {
	repo, err := l.openRepository(run.Target)
	if err != nil {
		return err
	}
	repo.Retrying = func(why string) { l.retries.Store(run.Id, why) }
	defer l.retries.Delete(run.Id)
	if run.Kind == api.RunForget {
		return repo.Forget(ctx, run.Forget)
	}
	folder := Folder{Dir: filepath.Join(WorkDir(l.Layers.Dir), run.Target), Password: repo.Password}
	if err := folder.createEmpty(); err != nil {
		return fmt.Errorf("cannot create a folder for the backup: %w", err)
	}
	defer os.RemoveAll(folder.Dir) // the next run reports what can't be removed
	switch run.Kind {
	case api.RunBackup:
		// WithCheck adds its findings to work itself, so its result isn't needed.
		_, err := repository.WithCheck(ctx, repo, run, func() (*api.BackupWork, error) {
			return work, l.backUp(ctx, repo, folder, run, work)
		})
		return err
	case api.RunVerify:
		return l.verify(ctx, repo, folder, run.Backup, work)
	default:
		return fmt.Errorf("the cluster's state has no runs of the kind %q", run.Kind)
	}
}

// backUp saves the present state by way of the folder, and records the result in work.
func (l *Loop) backUp(
	ctx context.Context, repo restic.Repository, folder Folder, run *api.BackupRun, work *api.BackupWork,
) error {
	now, v := time.Now(), l.Store.View()
	if err := l.fill(ctx, folder, v); err != nil {
		return err
	}
	summary, err := repo.Backup(ctx, folder.Dir, restic.BackupOptions{
		Host: v.Cluster().GetName(), Tags: tagsOf(v), Time: now, Parent: parentSnapshot(v, run.Backup),
		Linked: true, // the layers are new hard links, but count as unchanged
	})
	if err != nil {
		return err
	}
	all, err := repo.Snapshots(ctx)
	// A restore starts with the same list, and can do without the snapshots that are damaged. A check names those.
	if err != nil && !isPartialList(all, err) {
		return fmt.Errorf("the state is saved, but the repository can't list its backups: %w", err)
	}
	other := otherWriter(v, v.BackupTarget(run.Target), all, summary.ID)
	work.OtherWriter = l.storableOtherWriter(v, run.Target, other)
	if summary.ParentMissing { // the cluster must not go on offering what is lost
		if work.Remaining, err = repo.IDs(ctx); err != nil {
			return fmt.Errorf("the repository has lost the previous backup, and can't list the others: %w", err)
		}
	}
	work.Snapshot = summary.ID
	work.Size = summary.Size
	work.Files = summary.Files
	work.Added = summary.Added
	work.TakenAt = timestamppb.New(now)
	work.Index = v.Index()
	return nil
}

// fill puts a state and the layers of its images into an empty folder.
func (l *Loop) fill(ctx context.Context, folder Folder, v state.View) error {
	lost, err := l.Link(ctx, v.Images(), folder.Layers())
	if err == nil && len(lost) > 0 {
		l.Logger.Warn("the backup of the cluster lacks layers of images that no engine has", "layers", len(lost))
		err = folder.writeLost(lost)
	}
	if err != nil {
		return fmt.Errorf("cannot collect the cluster's images: %w", err)
	}
	if err := folder.writeState(v, l.Key, l.Version); err != nil {
		return fmt.Errorf("cannot write the cluster's state: %w", err)
	}
	return nil
}

// parentSnapshot returns the snapshot whose unchanged files needn't be read again. A layer that was repaired looks
// unchanged, so a backup that has failed its check passes nothing on.
func parentSnapshot(v state.View, previous *api.Backup) string {
	if check := v.Backup(api.ClusterSubject, previous.GetId()).GetCheck(); check != nil && !check.Ok {
		return ""
	}
	return previous.GetId()
}

// verify restores a backup into the folder, and reads all of it.
func (l *Loop) verify(
	ctx context.Context, repo restic.Repository, folder Folder, b *api.Backup, work *api.BackupWork,
) error {
	room, err := l.Layers.Room()
	if err != nil {
		return err
	}
	if room < b.GetSize() {
		return fmt.Errorf("the leader has no room to restore %s: free up disk space there", bytesize.Format(b.Size))
	}
	if err := repo.Restore(ctx, b.GetId(), folder.Dir, nil); err != nil {
		work.Refuted = errors.Is(err, restic.ErrDamaged) || errors.Is(err, restic.ErrNoSnapshot)
		work.Unreadable = restic.IsUnreadable(err)
		return err
	}
	header, s, err := folder.ReadState()
	if err == nil && header.Index != b.Index {
		err = fmt.Errorf("its state ends with entry %d of the log, not with %d", header.Index, b.Index)
	}
	if err == nil {
		err = folder.checkLayers(s.View(), ctx.Err)
	}
	work.Refuted = err != nil // restic has restored the files, so their content is at fault
	work.Size, work.Index = b.Size, header.Index
	return err
}
