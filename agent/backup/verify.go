package backup

import (
	"context"
	"errors"
	"fmt"

	"orch/agent/backup/scratch"
	"orch/agent/volume/follow"
	"orch/engine/api"
	"orch/internal/restic"
)

// verify restores a backup into a scratch folder, and runs the order's job on it, if it has one.
func (n *Node) verify(ctx context.Context, o *api.BackupOrder, progress progressFunc) (*api.BackupWork, error) {
	space, err := n.cfg.Scratch.Open(ctx, follow.FileName(o.Run.Id))
	if err != nil {
		return nil, err
	}
	defer space.Close()
	b := o.Run.Backup
	err = withRoom(ctx, space.Data(), b, func(ctx context.Context) error {
		if err := n.fill(ctx, o, space, space.Data(), progress); err != nil || o.Job == nil {
			return err
		}
		note := func(text string) { progress(text, 0, 0) } // the backup's size says nothing about the job
		note("starting job " + o.Job.Service)
		job, err := space.Start(ctx, o.Job, dataOf(o, space.Data()), note)
		if err != nil {
			return fmt.Errorf("cannot start job %s: %w", o.Job.Service, err)
		}
		note("running job " + o.Job.Service)
		if err := job.Wait(ctx, o.JobTimeout.AsDuration()); err != nil {
			return fmt.Errorf("job %s failed on backup %s: %w", o.Job.Service, b.ShortID(), err)
		}
		return nil
	})
	return &api.BackupWork{Size: b.GetSize(), Files: b.GetFiles(), Refuted: isRefutation(err)}, err
}

// isRefutation reports whether an error shows that a backup is bad. A repository that is missing altogether doesn't:
// the target's disk may not be mounted.
func isRefutation(err error) bool {
	return errors.Is(err, restic.ErrDamaged) || errors.Is(err, restic.ErrNoSnapshot) ||
		errors.As(err, new(scratch.Failure))
}
