package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/backup/localcopy"
	"orch/engine/api"
)

const copying = "copying to a local snapshot"

// localCopy returns the row that a run reads, and its local copy. That is kept for as long as the volume has a run.
func (n *Node) localCopy(
	ctx context.Context, run *api.BackupRun, progress progressFunc,
) (*api.Volume, localcopy.Copy, error) {
	row, folder, err := n.source(ctx, run)
	if err != nil {
		return nil, localcopy.Copy{}, err
	}
	n.mu.Lock()
	n.copied[run.VolumeKey] = row
	n.mu.Unlock()
	c, err := n.copies.For(row, folder)
	c.Progress = func(done, size uint64) { progress(copying, done, size) }
	return row, c, err
}

// releaseCopies lets the store delete the copies that no run needs any more.
func (n *Node) releaseCopies() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for key, row := range n.copied {
		if !n.hasRun(func(run *api.BackupRun) bool { return run.Kind == api.RunBackup && run.VolumeKey == key }) {
			n.copies.Release(row)
			delete(n.copied, key)
		}
	}
}

// The steps of the consistency "stop" follow. The engine stops the writers after warm, and starts them after lastPass.

// warm copies while the tasks run, reaches the target, and then runs `before`.
func (n *Node) warm(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	_, c, err := n.localCopy(ctx, o.Run, progress)
	if err == nil {
		err = c.Warm(ctx)
	}
	if err == nil {
		err = n.reach(ctx, o, progress)
	}
	if err != nil {
		return nil, err
	}
	if _, err := n.before(ctx, o.Run, progress); err != nil {
		return nil, joined(err, n.after(ctx, o.Run, noSuccessor, progress))
	}
	return &api.BackupWork{}, nil
}

// lastPass completes the copy.
func (n *Node) lastPass(ctx context.Context, run *api.BackupRun, progress progressFunc) (*api.BackupWork, error) {
	row, c, err := n.localCopy(ctx, run, progress)
	if err == nil {
		err = n.checkNoWriter(row)
	}
	if err != nil {
		return nil, err
	}
	at := timestamppb.Now()
	stats, err := c.Finish(ctx)
	// A task may have started during the pass, or the volume may have been replaced, so both are checked again.
	if err == nil {
		err = n.checkNoWriter(row)
	}
	if err == nil {
		_, _, err = n.source(ctx, run)
	}
	return &api.BackupWork{TakenAt: at, Size: stats.Size, Files: stats.Files}, err
}

func (n *Node) checkNoWriter(row *api.Volume) error {
	for _, t := range n.cfg.Worker.Running() {
		if t.MayWrite(row) {
			return fmt.Errorf("task %s is still running, and may write to volume %s", t.ID, row.Id)
		}
	}
	return nil
}

// uploadStopped uploads the result of lastPass.
func (n *Node) uploadStopped(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	last := o.Run.Work
	if last.GetStep() != api.BackupLastPass || last.TakenAt == nil {
		return nil, errors.New("the local snapshot had no last pass")
	}
	began := time.Now()
	_, c, err := n.localCopy(ctx, o.Run, progress)
	if err == nil {
		err = c.Check()
	}
	if err != nil {
		return nil, err
	}
	w, err := n.uploadFolder(ctx, o, c.To, last.TakenAt.AsTime(), progress)
	if err == nil {
		// The backup's duration is the sum of its three steps. The order only has the result of the previous one.
		warm := n.savedResult(o.Run, api.BackupCopy)
		w.Took = durationpb.New(warm.GetTook().AsDuration() + last.Took.AsDuration() + time.Since(began))
	}
	return w, err
}
