package engine

import (
	"context"
	"time"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/control/loop"
	"orch/engine/state"
	"orch/engine/volume"
)

// scheduleBackups runs the loop that starts and ends the runs of backups.
func (e *Engine) scheduleBackups(ctx context.Context, r *loop.Run) error {
	r.Watch()
	var p backup.Planner
	next := func(v state.View, now time.Time) ([]*api.Command, time.Time) {
		p.Leap = e.clock.advance(now).Leap
		return p.Next(v, now)
	}
	return r.Steps(ctx, next, func(news loop.News) {
		if news.Missed {
			p = backup.Planner{}
		}
		for _, c := range news.Changes {
			p.Note(c)
		}
	})
}

// restored returns the commands for a state that may be older than what the nodes and the backup targets hold.
func restored(v state.View, now time.Time) []*api.Command {
	return append(volume.Restored(v, now), backup.Restored(v, now)...)
}
