package backup

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/backup/localcopy"
	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/internal/restic"
)

// disposableTag marks the restic snapshots of a stack with a ttl, whose backups expire after it. If that stack is
// removed during a run, the snapshot gets no row, and only this tag tells forget that it may be deleted.
const disposableTag = "disposable"

// backup does a step of a run that makes a backup.
func (n *Node) backup(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	run := o.Run
	unlock, err := n.volumes.Lock(ctx, run.VolumeKey)
	if err != nil {
		return nil, err
	}
	defer unlock()
	switch run.Step {
	case api.BackupLastPass:
		return n.lastPass(ctx, run, progress)
	case api.BackupUpload:
		// The task that ran `before` was stopped for the last pass, so `after` runs in its successor. It doesn't wait
		// for a turn, because the service may be locked until then.
		if err := n.after(ctx, run, successorTimeout, progress); err != nil {
			return nil, err
		}
		return n.inTurn(ctx, o, progress, n.withCheck(n.uploadStopped))
	default:
		return n.firstStep(ctx, o, progress)
	}
}

// firstStep is the whole backup, except with the consistency "stop". The caller holds the volume's lock.
func (n *Node) firstStep(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	run := o.Run
	n.catchUp(ctx, run.VolumeKey, progress)
	if _, err := restic.Version(ctx); err != nil { // before any task is disturbed
		return nil, err
	}
	if err := n.checkHasFiles(ctx, run); err != nil {
		return nil, err
	}
	// While a target is down, each retry would freeze the tasks in vain. A first attempt skips this test, because a
	// call of restic takes longer than most pauses.
	if run.Failures > 0 && run.Spec.GetConsistency() == api.ConsistencyPause {
		if err := n.reach(ctx, o, progress); err != nil {
			return nil, err
		}
	}
	switch c := run.Spec.GetConsistency(); {
	case run.Step == api.BackupCopy:
		return n.inTurn(ctx, o, progress, n.warm)
	case c == api.ConsistencyPause:
		return n.inTurn(ctx, o, progress, n.withCheck(n.backUpPaused))
	case c == api.ConsistencyLive:
		return n.inTurn(ctx, o, progress, n.withCheck(n.backUpLive))
	case c == api.ConsistencyDump:
		return n.inTurn(ctx, o, progress, n.withCheck(n.backUpDump))
	default:
		return nil, fmt.Errorf("its agent can't do step %q of a backup with consistency %q", run.Step, c)
	}
}

// reach returns an error unless the target would take a backup now, so that no task is disturbed in vain.
func (n *Node) reach(ctx context.Context, o *api.BackupOrder, progress progressFunc) error {
	progress("reaching the target", 0, 0)
	return n.repositoryOf(o).Reach(ctx)
}

// backUpPaused makes a local copy, for whose last pass the writers are frozen, and uploads that.
func (n *Node) backUpPaused(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	row, c, err := n.localCopy(ctx, o.Run, progress)
	if err != nil {
		return nil, err
	}
	// Take warms the copy too, but only after `before`, which may lock a database. So most data is copied here.
	if len(o.Run.Spec.Before) > 0 {
		if err := c.Warm(ctx); err != nil {
			return nil, err
		}
	}
	var taken localcopy.Taken
	err = n.withHooks(ctx, o.Run, progress, func(string) (err error) {
		progress(copying, 0, 0)
		taken, err = localcopy.Taker{Worker: n.cfg.Worker}.Take(ctx, row, c, o.Run.Spec.MaxPause.AsDuration())
		return err
	})
	if err != nil {
		return nil, err
	}
	w, err := n.uploadFolder(ctx, o, c.To, taken.At, progress)
	if err == nil {
		w.Paused = durationpb.New(taken.Paused)
	}
	return w, err
}

// withCheck adds the check of the repository to the step that uploads. No task is frozen or stopped meanwhile.
func (n *Node) withCheck(backUp stepFunc) stepFunc {
	return func(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
		if o.Run.RepositoryCheck != nil {
			progress("checking the repository", 0, 0)
		}
		return repository.WithCheck(ctx, n.repositoryOf(o), o.Run, func() (*api.BackupWork, error) {
			return backUp(ctx, o, progress)
		})
	}
}

// backUpLive has restic read the volume itself.
func (n *Node) backUpLive(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	_, folder, err := n.source(ctx, o.Run)
	if err != nil {
		return nil, err
	}
	var w *api.BackupWork
	err = n.withHooks(ctx, o.Run, progress, func(string) (err error) {
		w, err = n.uploadFolder(ctx, o, folder, time.Now(), progress)
		return err
	})
	return w, err
}

// backUpDump has restic read the output of a command. Its input only ends once the command and `after` have succeeded,
// so that no failure leaves a restic snapshot.
func (n *Node) backUpDump(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	_, folder, err := n.source(ctx, o.Run)
	if err != nil {
		return nil, err
	}
	// withHooks looks for the task again. Without one, this fails before restic is started.
	if _, err := n.commandTask(ctx, o.Run, progress); err != nil {
		return nil, err
	}
	dump := func(out io.Writer) error {
		return n.withHooks(ctx, o.Run, progress, func(task string) error {
			progress("dumping", 0, 0)
			exit, stderr, err := n.cfg.Worker.Capture(ctx, task, o.Run.Spec.Dump, &counter{to: out, progress: progress})
			return commandError("the dump", task, exit, stderr, err)
		})
	}
	save := func(r restic.Repository, opt restic.BackupOptions) (restic.Summary, error) {
		return r.BackupStream(ctx, restic.DumpName, dump, opt)
	}
	return n.upload(ctx, o, folder, time.Now(), save)
}

// counter reports the size of a dump so far.
type counter struct {
	to       io.Writer
	progress progressFunc
	size     uint64
}

func (c *counter) Write(p []byte) (int, error) {
	n, err := c.to.Write(p)
	c.size += uint64(n)
	c.progress("dumping", c.size, 0)
	return n, err
}

func (n *Node) uploadFolder(
	ctx context.Context, o *api.BackupOrder, folder string, at time.Time, progress progressFunc,
) (*api.BackupWork, error) {
	progress("uploading", 0, 0)
	return n.upload(ctx, o, folder, at, func(r restic.Repository, opt restic.BackupOptions) (restic.Summary, error) {
		opt.Untrusted = o.Run.Spec.Consistency == api.ConsistencyLive
		opt.Progress = func(p restic.Progress) { progress("uploading", p.Done, p.Size) }
		return r.Backup(ctx, folder, opt)
	})
}

// upload has save make the restic snapshot of a run, and describes it. folder is the volume or its local copy, as of
// the time at.
func (n *Node) upload(
	ctx context.Context, o *api.BackupOrder, folder string, at time.Time,
	save func(restic.Repository, restic.BackupOptions) (restic.Summary, error),
) (*api.BackupWork, error) {
	run, repo := o.Run, n.repositoryOf(o)
	root, err := rootOf(folder)
	if err != nil {
		return nil, err
	}
	opt := restic.BackupOptions{
		Host: hostOf(run), Time: at, Tags: []string{"run=" + run.Id, fmt.Sprint("generation=", run.Generation)},
	}
	if run.Disposable {
		opt.Tags = append(opt.Tags, disposableTag)
	}
	if run.Backup.GetTarget() == run.Target { // The previous backup can only be the parent in its own repository.
		opt.Parent = run.Backup.GetId()
	}
	s, err := save(repo, opt)
	if err != nil {
		return nil, err
	}
	w := &api.BackupWork{
		Snapshot: s.ID, TakenAt: timestamppb.New(at), Size: s.Size, Files: s.Files, Added: s.Added, Root: root,
	}
	if run.Spec.GetConsistency() != api.ConsistencyDump {
		w.Allocated = allocated(ctx, folder, s.Size)
	}
	if s.ParentMissing { // The engine is told which backups remain, so that it stops offering those that are lost.
		if w.Remaining, err = repo.IDs(ctx); err != nil {
			return nil, fmt.Errorf("the repository has lost the previous backup, and can't list the others: %w", err)
		}
	}
	return w, nil
}

// hostOf returns the host name in the restic snapshots of a run's copy. It doesn't change when the volume moves, so
// `restic restore latest --host` finds the newest one.
func hostOf(run *api.BackupRun) string { return cmp.Or(run.Copy, "orch") }

// repositoryOf returns the repository of an order.
func (n *Node) repositoryOf(o *api.BackupOrder) restic.Repository {
	r := repository.Open(o.Repository, filepath.Join(n.cfg.Dir, cacheFolder))
	if w := n.loop.State().Steps[o.Run.Id]; w != nil {
		r.Retrying = w.Step.retry
	}
	return r
}

// forget removes the restic snapshots that the engine has given up. It keeps those without a row, which may be all that
// is left after the cluster's state was restored. Only the deletion of a repository also takes those with
// disposableTag.
func (n *Node) forget(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	progress("removing old backups", 0, 0)
	if !o.Run.DeletesRepository {
		return &api.BackupWork{}, n.repositoryOf(o).Forget(ctx, o.Run.Forget)
	}
	remaining, err := n.repositoryOf(o).Delete(ctx, o.Run.Forget, func(s restic.Snapshot) bool {
		// A newer one means that the stack has returned while this node was cut off.
		return slices.Contains(s.Tags, disposableTag) && s.Time.Before(o.Run.CreatedAt.AsTime())
	})
	return &api.BackupWork{Remaining: remaining}, err
}
