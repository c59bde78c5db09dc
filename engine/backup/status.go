package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// The time that a backup may be overdue before it is late is half of its interval, within these bounds.
const shortestGrace, longestGrace = 5 * time.Minute, 6 * time.Hour

func grace(every time.Duration) time.Duration { return min(max(every/2, shortestGrace), longestGrace) }

// Statuses returns how well the volumes of a stack are protected. For "", it returns that of the cluster's state and of
// all stacks.
func Statuses(v state.View, now time.Time, stack string) (all []*api.BackupStatus) {
	stacks := []string{stack}
	if stack == "" {
		stacks = append(stacks, stacksOf(v)...)
	}
	for _, stack := range stacks {
		for _, s := range subjectsOf(v, stack) {
			all = append(all, s.statuses(v, now)...)
		}
	}
	return all
}

// StatusesOf returns the statuses of one subject. An error is a *state.Refusal.
func StatusesOf(v state.View, now time.Time, subject string) ([]*api.BackupStatus, error) {
	s, err := find(v, subject)
	if err != nil {
		return nil, err
	}
	return s.statuses(v, now), nil
}

func (s *subject) statuses(v state.View, now time.Time) (all []*api.BackupStatus) {
	for _, t := range s.tracks {
		all = append(all, t.status(v, now))
	}
	return append(all, s.stuckDeletions(v)...)
}

func (t *track) status(v state.View, now time.Time) *api.BackupStatus {
	st := &api.BackupStatus{
		Subject: t.id, Copy: t.copy, Node: t.row.GetNodeName(), Spec: t.spec, State: api.BackupOff,
		Last: first(t.usable, isGood), Verified: first(t.usable, isVerified), Count: uint32(len(t.usable)),
		Runs: filter(t.open, t.has),
	}
	for _, kind := range []string{api.RunBackup, api.RunVerify, api.RunRestore, api.RunForget} {
		if run := t.runOf(t.ended, kind); run != nil {
			st.Runs = append(st.Runs, run)
		}
	}
	if t.spec == nil {
		if st.Target = t.usable[0].Target; t.isOrphaned(v) && !v.IsRehearsal() {
			t.orphanProblem(v).writeTo(st)
		}
		if note := renameNote(v, t.id); note != "" {
			st.Problem = strings.TrimSuffix(note+"; "+st.Problem, "; ")
		}
		return st
	}
	if st.Target = t.spec.Target; v.IsRehearsal() {
		return st
	}
	st.NextAt = timestamppb.New(span.Later(t.backupDue(v), now))
	if why := t.waitsFor(v, now); why != nil {
		st.WaitsFor = phrase.Text(why)
	}
	for _, e := range t.earlier() {
		st.After = slices.Compact(append(st.After, e.id))
	}
	lateAt := t.lateAt(v, st.Last)
	if !lateAt.IsZero() {
		st.LateAt = timestamppb.New(lateAt)
	}
	var worst problem
	st.State, worst = t.diagnose(v, st, now)
	worst.writeTo(st)
	return st
}

// lateAt returns when a declared track with that last good backup, or nil, is late; zero: never, as things are. It
// doesn't depend on runs, so it also comes if none starts.
func (t *track) lateAt(v state.View, last *api.Backup) (at time.Time) {
	every := t.spec.Every.AsDuration()
	switch {
	case !t.isCluster() && (t.row == nil || !t.row.Exists && !t.row.Unowned && last == nil):
		return time.Time{} // there is nothing to lose
	case last != nil:
		at = overdueAt(last, t.spec)
	case t.isCluster():
		at = v.BackupTarget(t.target).CreatedAt.AsTime().Add(grace(every))
	default:
		since := t.declaredSince(v, func(b *api.BackupSpec) bool { return b != nil })
		at = span.Later(since, t.row.CreatedAt.AsTime()).Add(grace(every))
	}
	if last != nil && t.spec.Consistency == api.ConsistencyDump {
		return t.afterRest(v, at)
	}
	return at
}

// overdueAt returns by when the backup after b should be complete.
func overdueAt(b *api.Backup, spec *api.BackupSpec) time.Time {
	every, took := spec.Every.AsDuration(), b.Took.AsDuration()
	return b.TakenAt.AsTime().Add(max(every, took) + took + grace(every))
}

// afterRest returns when a dump is late, given when it would be by its age. Nothing is written while no task runs, so
// a dump that was in time when they stopped stays so, until they have been back for long enough to make the next one.
func (t *track) afterRest(v state.View, at time.Time) time.Time {
	var back time.Time
	for _, task := range t.tasks(v) {
		if state.Live(task) {
			back = span.Earlier(back, task.CreatedAt.AsTime())
		} else if task.Status.GetStateSince().AsTime().After(at) {
			return at
		}
	}
	run := cmp.Or(t.runOf(t.open, api.RunBackup), t.runOf(t.ended, api.RunBackup))
	switch {
	case t.isAtRest(v) && cmp.Or(run.GetEndedAt(), run.GetCreatedAt()).AsTime().After(at):
		// The tasks of a stopped stack are deleted, but the run shows that they were there.
		return at
	case t.isAtRest(v):
		return time.Time{}
	case back.After(at):
		return back.Add(shortestGrace)
	}
	return at
}

// isAtRest reports whether a track needs a task for its dump, and an operator has stopped all that use the volume.
func (t *track) isAtRest(v state.View) bool {
	return t.spec.Consistency == api.ConsistencyDump && t.row != nil && !slices.ContainsFunc(t.tasks(v), state.Live) &&
		(v.Stack(t.row.Stack()).GetStopped() || len(v.VolumeUsers(t.row)) == 0)
}

// declaredSince returns since when all releases have declared a backup of that sort. If that goes for all that are
// kept, it returns the zero time, so that frequent releases can't put lateness off.
func (t *track) declaredSince(v state.View, is func(*api.BackupSpec) bool) (since time.Time) {
	for _, r := range slices.Backward(v.Releases(t.release.Stack)) {
		switch {
		case r.Number > t.release.Number:
		case !is(declared(r, t.id)):
			return since
		default:
			since = r.CreatedAt.AsTime()
		}
	}
	return time.Time{}
}

// age returns a duration in whole minutes, or in days if it is long.
func age(d time.Duration) string {
	if d >= 3*day {
		return fmt.Sprintf("%d days", d/day)
	}
	text := strings.TrimSuffix(max(d, time.Minute).Truncate(time.Minute).String(), "0s")
	return strings.Replace(text, "h0m", "h", 1)
}

// renameNote says what a rename has made of the volume that backups are stored under, or returns "".
func renameNote(v state.View, id string) string {
	stack, name, _ := strings.Cut(id, "/")
	if v.StoredVolume(id) != id {
		return "these backups belong to the volume that a rename has replaced"
	} else if present := v.VolumeNames(stack).Present(name); present != name {
		return "these backups belong to the volume that is now named " + api.VolumeID(stack, present)
	}
	return ""
}
