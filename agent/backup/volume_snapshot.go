package backup

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/backup/freeze"
	"orch/agent/backup/localcopy"
	"orch/agent/volume"
	"orch/engine/api"
)

// volumeSnapshot does a step of a run that copies a volume to a new generation, for a rollout.
func (n *Node) volumeSnapshot(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	run := o.Run
	row, from, err := n.source(ctx, run)
	if err != nil {
		return nil, err
	}
	to, err := n.cfg.Keeper.CreateVolumeSnapshot(ctx, run)
	if err != nil {
		return nil, err
	}
	c := localcopy.Copy{
		From: from, To: to, Memory: filepath.Join(n.folderOf(run), "memory"), Durable: true,
		Progress: func(done, size uint64) { progress(copying, done, size) },
	}
	var w *api.BackupWork
	switch run.Step {
	case api.BackupCopy:
		// If the last pass would take too long, the task isn't stopped for it in vain.
		c.MaxPass = run.Spec.GetMaxPause().AsDuration()
		if err := c.Warm(ctx); !errors.Is(err, localcopy.ErrSlow) {
			return &api.BackupWork{}, err
		}
		return nil, tooSlow(run)
	case api.BackupLastPass:
		w, err = n.volumeSnapshotStopped(ctx, run, row, c)
	default:
		w, err = n.volumeSnapshotPaused(ctx, run, row, c)
	}
	if err == nil {
		_, _, err = n.source(ctx, run) // it may have been replaced meanwhile
	}
	if err != nil {
		return nil, err
	}
	w.Mark, _, err = volume.Mark(to)
	return w, err
}

// volumeSnapshotPaused takes a whole volume snapshot, with the writers frozen for the last pass.
func (n *Node) volumeSnapshotPaused(
	ctx context.Context, run *api.BackupRun, row *api.Volume, c localcopy.Copy,
) (*api.BackupWork, error) {
	taken, err := localcopy.Taker{Worker: n.cfg.Worker}.Take(ctx, row, c, run.Spec.GetMaxPause().AsDuration())
	switch cause := errors.Unwrap(err); {
	case errors.As(err, new(*freeze.ExpiredError)):
		return nil, tooSlow(run)
	case cause != nil: // Take's wrapper only names the volume, which the rollout's reason does too.
		return nil, cause
	}
	return &api.BackupWork{
		TakenAt: timestamppb.New(taken.At), Paused: durationpb.New(taken.Paused), Size: taken.Size, Files: taken.Files,
	}, err
}

// volumeSnapshotStopped completes a volume snapshot whose writers the engine has stopped.
func (n *Node) volumeSnapshotStopped(
	ctx context.Context, run *api.BackupRun, row *api.Volume, c localcopy.Copy,
) (*api.BackupWork, error) {
	if err := n.checkNoWriter(row); err != nil {
		return nil, err
	}
	slow := tooSlow(run)
	ctx, cancel := context.WithTimeoutCause(ctx, run.Spec.GetMaxPause().AsDuration(), slow)
	defer cancel()
	at := timestamppb.Now()
	stats, err := c.Finish(ctx)
	switch {
	case err != nil && context.Cause(ctx) == slow:
		return nil, slow
	case err != nil:
		return nil, err
	}
	return &api.BackupWork{TakenAt: at, Size: stats.Size, Files: stats.Files}, n.checkNoWriter(row)
}

func tooSlow(run *api.BackupRun) error {
	return fmt.Errorf("its last changes weren't copied within %s: deploy when less is written, or raise max_pause in "+
		"the volume's backup(...)", run.Spec.GetMaxPause().AsDuration())
}
