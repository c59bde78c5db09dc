package localcopy

import (
	"context"
	"fmt"
	"os"

	"orch/agent/volume/copier"
	"orch/agent/volume/copyjob"
)

// Kinds of jobs.
const (
	warm  = "warm"
	last  = "last"
	flush = "sync" // no pass
)

// job is the work of one child process.
type job struct {
	Kind             string
	From, To, Memory string
	CheckRoom        bool // before the pass
	Sync             bool // after the pass
}

// Main is the main function of child.LocalCopy.
func Main([]string) error {
	return copyjob.Main(func(j job, progress func(Stats)) (stats Stats, err error) {
		if j.Kind == warm {
			copyjob.LowerPriority()
		}
		if j.Kind != flush {
			stats, err = j.pass(context.Background(), progress)
		}
		if err == nil && j.Sync {
			err = copier.Sync(j.To)
		}
		return stats, err
	})
}

func (j job) pass(ctx context.Context, progress func(Stats)) (Stats, error) {
	if err := os.MkdirAll(j.To, 0o700); err != nil {
		return Stats{}, fmt.Errorf("cannot create the folder of the snapshot: %w", err)
	}
	if j.CheckRoom {
		if err := checkRoom(ctx, j.From, j.To); err != nil {
			return Stats{}, err
		}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	guard := roomGuard{dir: j.To}
	return copier.Local(ctx, j.From, j.To, copier.SendOptions{Last: j.Kind == last}, copier.ReceiveOptions{
		Memory: j.Memory,
		Progress: func(s Stats) {
			if err := guard.check(s); err != nil {
				cancel(err)
			}
			progress(s)
		},
	})
}
