package backup

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// A set is the tracks of a stack that have the same target and period. Its backups are taken in the order of their
// ranks, and each records which earlier ones it follows. DESIGN.md has the reasons.

// link gives the declared tracks of a stack their sets.
func link(subjects []*subject) {
	type schedule struct {
		target string
		every  time.Duration
	}
	sets, all := map[schedule][]*track{}, ranked(subjects)
	for _, t := range all {
		key := schedule{t.spec.Target, t.spec.Every.AsDuration()}
		sets[key] = append(sets[key], t)
	}
	for _, set := range sets {
		for _, t := range set {
			t.set, t.stack = set, all
		}
	}
}

// ranked returns the declared tracks of a stack's volumes, databases first.
func ranked(subjects []*subject) (all []*track) {
	for _, s := range subjects {
		all = append(all, filter(s.tracks, func(t *track) bool { return t.spec != nil })...)
	}
	slices.SortStableFunc(all, func(a, b *track) int { return cmp.Compare(a.rank, b.rank) })
	return all
}

// loadInStack is like load, but the tracks know their sets.
func loadInStack(v state.View, id string) *subject {
	for _, s := range subjectsOf(v, api.StackOfSubject(id)) {
		if s.id == id {
			return s
		}
	}
	return load(v, id)
}

// earlier returns the tracks of its set that are backed up before this one.
func (t *track) earlier() []*track { return t.before(t.set) }

// before returns the tracks in all, which is sorted by rank, that come before this one.
func (t *track) before(all []*track) []*track {
	return all[:max(0, slices.IndexFunc(all, func(o *track) bool { return o.rank == t.rank }))]
}

// followable returns the backup of an earlier track that this one's next backup follows, or nil. That is the newest
// one, unless this track's data has been replaced since: it then only has the files for what its origin follows.
func (t *track) followable(e *track) *api.Backup {
	b := first(e.usable, func(b *api.Backup) bool { return b.Target == e.spec.Target && isGood(b) })
	if b == nil || len(t.usable) == 0 || !b.TakenAt.AsTime().Before(t.row.GetChosenAt().AsTime()) {
		return b
	}
	op := t.row.Operation
	origin := first(t.usable, func(f *api.Backup) bool {
		return f.Generation == t.row.Generation || op.GetGeneration() == t.row.Generation &&
			(op.GetKind() == api.OperationMove || proto.Equal(f.TakenAt, op.GetTakenAt()))
	})
	return first(e.usable, func(b *api.Backup) bool { return follows(origin.GetSet(), b) })
}

// place returns the place in its set of a backup that starts now, or nil if it has none. An operator's request for a
// stack makes a set of all its volumes. One for a single volume begins no set, so it starts no other backup.
func (t *track) place(run *api.BackupRun) *api.BackupSet {
	set, place := t.set, &api.BackupSet{}
	if run.Set != nil {
		set = t.stack
	}
	if len(set) < 2 || run.By != "" && run.Set == nil && (t.rank == set[0].rank || t.rank < set[len(set)-1].rank) {
		return nil
	}
	for _, e := range t.before(set) {
		if b := t.followable(e); b != nil {
			place.Follows = append(place.Follows, b.ShortID())
		}
	}
	return place
}

func follows(place *api.BackupSet, b *api.Backup) bool {
	return slices.Contains(place.GetFollows(), b.ShortID())
}

// isBehind reports whether an earlier track has begun a set that this one has yet to complete.
func (t *track) isBehind(e *track) bool {
	b := t.followable(e)
	return b.GetSet() != nil && !slices.ContainsFunc(t.usable, func(f *api.Backup) bool { return follows(f.Set, b) })
}

// isCalled reports whether its set needs a backup of a track before its own schedule does. The first track of a set
// sets the pace for tracks of the same rank, and all others follow the earlier ones.
func (t *track) isCalled() bool {
	if len(t.set) == 0 || t.set[0].rank < t.rank {
		return slices.ContainsFunc(t.earlier(), t.isBehind)
	}
	pace := t.set[0]
	run := cmp.Or(pace.runOf(pace.open, api.RunBackup), pace.runOf(pace.ended, api.RunBackup))
	// The margin keeps a track that has started just before the first one from running twice.
	return t != pace && run.GetSet() != nil && run.By == "" && run.Failures == 0 &&
		run.CreatedAt.AsTime().Sub(t.newest().GetTakenAt().AsTime()) > t.spec.Every.AsDuration()/10
}

// predecessor returns an earlier track whose backup a run waits for, or nil. A run of the schedule only waits until a
// time, so that a database that hangs can't make its files late.
func (t *track) predecessor(run *api.BackupRun, now time.Time) (awaited *track, until time.Time) {
	if t == nil || run.Kind != api.RunBackup || run.By != "" && run.Set == nil {
		return nil, time.Time{}
	}
	for _, e := range t.before(t.stack) {
		if run.By != "" && slices.ContainsFunc(e.open, func(r *api.BackupRun) bool {
			return r.Kind == api.RunBackup && r.By != ""
		}) {
			return e, time.Time{}
		}
	}
	for _, e := range t.earlier() {
		if r := e.runOf(e.open, api.RunBackup); r != nil && run.By == "" && !t.isBehind(e) {
			every, due := t.spec.Every.AsDuration(), r.CreatedAt.AsTime()
			if b := t.newest(); b != nil {
				due = b.TakenAt.AsTime().Add(every)
			}
			if until = due.Add(grace(every) / 2); now.Before(until) {
				return e, until
			}
		}
	}
	return nil, time.Time{}
}

// isFollowed reports whether a later track needs a backup to complete one of its own: one that is in progress, its
// newest, or any if both are kept by the same policy.
func (t *track) isFollowed(b *api.Backup) bool {
	return slices.ContainsFunc(t.set, func(l *track) bool {
		newest := first(l.usable, func(f *api.Backup) bool { return isGood(f) && len(f.Set.GetFollows()) > 0 })
		return l.rank > t.rank && (follows(l.runOf(l.open, api.RunBackup).GetSet(), b) ||
			slices.ContainsFunc(l.usable, func(f *api.Backup) bool {
				return follows(f.Set, b) && (f == newest || proto.Equal(f.Spec.GetKeep(), b.Spec.GetKeep()))
			}))
	})
}
