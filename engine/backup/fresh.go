package backup

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// The backups that a loop of the leader wants before it changes a stack, as an automatic refresh does.

// FreshFor is how long a backup counts as fresh.
const FreshFor = time.Hour

// Need is a loop's wish for fresh backups of some volumes of a stack.
type Need struct {
	Stack   string
	Volumes []string // names as the stack's mounts have them, which may have placeholders
	By      string   // the loop's name in its runs
}

// Freshness says how far a Need is met. At most one of Obstacle, IsAwaited and Request is set. If none is, Backups has
// a fresh backup of each copy of the volumes.
type Freshness struct {
	Backups   []*api.Backup
	Obstacle  error              // why a backup can't be had now, with what to do
	IsAwaited bool               // the runs that were requested haven't ended
	Request   *api.ChangeBackups // queues the runs that it takes
	Took      time.Duration      // how long the last request took, if it has ended
}

// Check returns how far a need is met. Copies without data need no backup.
func (n Need) Check(v state.View, now time.Time) Freshness {
	tracks, err := n.tracks(v)
	if err != nil {
		return Freshness{Obstacle: err}
	}
	last := n.lastRequest(tracks)
	if last.isOpen {
		return Freshness{IsAwaited: true}
	}
	out := Freshness{Took: last.endedAt.Sub(last.madeAt)}
	oldest := now.Add(-FreshFor)
	// The backups of one request stay fresh together. Otherwise those that take hours would be repeated for ever.
	if last.endedAt.After(oldest) {
		oldest = span.Earlier(oldest, last.madeAt)
	}
	for _, t := range tracks {
		if b := t.freshBackup(v, oldest, now); b != nil {
			out.Backups = append(out.Backups, b)
		} else if err := t.whyNotRequested(v, n.By, now); err != nil {
			return Freshness{Obstacle: err}
		}
	}
	if len(out.Backups) < len(tracks) {
		return Freshness{Request: n.request(v, tracks, now), Took: out.Took}
	}
	return out
}

// tracks returns the tracks of the volumes that have data, databases first. It fails if a volume declares no backups.
func (n Need) tracks(v state.View) ([]*track, error) {
	if len(n.Volumes) == 0 {
		return nil, nil
	}
	declared := v.ReleaseInForce(n.Stack).GetSpec()
	for _, name := range n.Volumes {
		if vol := spec.DeclaredVolume(declared, name); vol.GetBackup() == nil {
			return nil, fmt.Errorf("volume %q has no backups; %s", spec.Shown(name), howToGetBackups(v, declared, vol))
		}
	}
	all, _ := findStack(v, n.Stack) // it only fails if there are no tracks, as before a task has created a copy
	return filter(all, func(t *track) bool {
		return t.hasData() && slices.Contains(n.Volumes, state.VolumeSpecOf(declared, t.row.Name()).GetName())
	}), nil
}

// loopRequest is the runs that a loop has queued together.
type loopRequest struct {
	madeAt, endedAt time.Time // zero: there is none
	isOpen          bool
}

// lastRequest returns the newest request that the loop has made for any of the tracks.
func (n Need) lastRequest(tracks []*track) (last loopRequest) {
	for _, t := range tracks {
		isOwn := func(r *api.BackupRun) bool { return r.Kind == api.RunBackup && r.By == n.By && t.owns(r) }
		if slices.ContainsFunc(t.openRuns, isOwn) {
			return loopRequest{isOpen: true}
		}
		run := first(t.endedRuns, isOwn)
		if run == nil {
			continue
		}
		madeAt := run.CreatedAt.AsTime()
		if madeAt.After(last.madeAt) {
			last = loopRequest{madeAt: madeAt}
		}
		if madeAt.Equal(last.madeAt) {
			last.endedAt = span.Later(last.endedAt, run.EndedAt.AsTime())
		}
	}
	return last
}

// freshBackup returns the track's newest good backup if that has its present data, and was taken since a time and since
// the stack's last release. Otherwise it returns nil.
func (t *track) freshBackup(v state.View, oldest, now time.Time) *api.Backup {
	b := t.newestGood()
	if b == nil || b.Generation != t.row.Generation || takenAt(b).Before(oldest) {
		return nil
	}
	if !t.isSinceLastRelease(v, takenAt(b), now) || b.Release != v.Stack(t.row.Stack()).GetRelease() {
		return nil
	}
	return b
}

// isSinceLastRelease reports whether the newest release of the track's stack had ended by a time. An end that a wrong
// clock has dated in the future doesn't count, as no backup could follow it.
func (t *track) isSinceLastRelease(v state.View, at, now time.Time) bool {
	stack := v.Stack(t.row.Stack())
	endedAt := v.Release(stack.Name, stack.Release).GetEndedAt().AsTime()
	return !at.Before(endedAt) || endedAt.After(now)
}

// whyNotRequested returns why a loop must not ask for a backup of a track that has no fresh one, or nil.
func (t *track) whyNotRequested(v state.View, by string, now time.Time) error {
	if o := t.obstacle(v); o.isLasting() {
		return o.refusal("cannot back up " + t.title())
	}
	last := t.lastRun(api.RunBackup)
	if hasFailed(last) { // the schedule retries it, with pauses that grow
		return fmt.Errorf("the last backup of %s has failed: %s; it is retried, and `orch backup ls %s` shows how "+
			"that goes", t.title(), phrase.Reason(last), t.id)
	}
	if last.GetBy() != by || now.Sub(last.EndedAt.AsTime()) >= FreshFor {
		return nil
	}
	// The loop has just had a run that left nothing to use: an operator has cancelled it, or has deleted its backup.
	if t.isSinceLastRelease(v, last.CreatedAt.AsTime(), now) && t.freshBackup(v, last.CreatedAt.AsTime(), now) == nil {
		return fmt.Errorf("the last backup of %s was cancelled or can't be used; the next attempt comes an hour "+
			"after it, and `orch backup run %s` makes one now", t.title(), t.id)
	}
	return nil
}

// request returns the change that queues a backup of each track. Those that are still fresh get one too, because the
// files' backup must not be older than their database's.
func (n Need) request(v state.View, tracks []*track, now time.Time) *api.ChangeBackups {
	c := &api.ChangeBackups{}
	for _, t := range tracks {
		run := t.newBackup(v, now)
		run.By = n.By
		if len(tracks) > 1 {
			markAsStackRequest(run) // so they run in the order of a set
		}
		c.PutRuns = append(c.PutRuns, run)
	}
	return c
}
