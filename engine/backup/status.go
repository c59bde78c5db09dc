package backup

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// Statuses returns how well the volumes of a stack are protected. For "", it covers the cluster's state and
// all stacks.
func Statuses(v state.View, now time.Time, stack string) (all []*api.BackupStatus) {
	stacks := []string{stack}
	if stack == "" {
		stacks = append([]string{stateStack}, stacksOf(v)...)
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
	s, err := findSubject(v, subject)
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
		Last: t.newestKept(v, isGood), Verified: first(t.unexpired, isVerified), Count: uint32(len(t.unexpired)),
		Runs: filter(t.openRuns, t.owns),
	}
	if st.Last == nil && t.newestGood() != nil { // a recovery would take it, as that is better than nothing
		st.Last = t.newestGood()
		st.Note = "all of its backups have data that an undelete has since replaced"
	}
	for _, kind := range []string{api.RunBackup, api.RunVerify, api.RunRestore, api.RunForget} {
		if run := t.lastRun(kind); run != nil {
			st.Runs = append(st.Runs, run)
		}
	}
	if !t.isDeclared() {
		t.describeUndeclared(v, st)
		return st
	}
	st.Target = t.spec.Target
	if v.IsRehearsal() { // it makes no backups, so none can be due or late
		return st
	}
	st.NextAt = timestamppb.New(span.Later(t.backupDue(v), now))
	if why := t.waitsFor(v, now); why != nil {
		st.WaitsFor = phrase.Text(why)
	}
	for _, earlier := range t.earlierInSet() {
		st.After = append(st.After, earlier.id)
	}
	st.After = slices.Compact(st.After) // the copies of a volume have the same id
	lateAt := t.lateAt(v)
	if !lateAt.IsZero() {
		st.LateAt = timestamppb.New(lateAt)
	}
	var worst problem
	st.State, worst = t.diagnose(v, lateAt, now)
	worst.writeTo(st)
	if st.Last.IsEmpty() { // this is no problem, because a new site may have no uploads yet
		st.Note = "the volume had no files at its last backup; if it should have, check the path at which it is mounted"
	}
	return st
}

// describeUndeclared completes the status of a track that only has old backups. loadSubject only creates such a track
// for an unexpired backup, so there is at least one.
func (t *track) describeUndeclared(v state.View, st *api.BackupStatus) {
	st.Target = t.newest().Target
	if t.isOrphaned(v) && !v.IsRehearsal() {
		t.orphanProblem(v).writeTo(st)
	}
	if note := renameNote(v, t.id); note != "" {
		st.Problem = strings.TrimSuffix(note+"; "+st.Problem, "; ")
	}
}

// renameNote says what a rename has made of the volume that backups are stored under, or returns "". A renamed volume
// stays stored under its first name, and its later names are aliases.
func renameNote(v state.View, id string) string {
	stack, name, _ := strings.Cut(id, "/")
	if v.StoredVolume(id) != id { // this name has become an alias of another volume
		return "these backups belong to the volume that a rename has replaced"
	}
	if present := v.VolumeNames(stack).Present(name); present != name {
		return "these backups belong to the volume that is now named " + api.VolumeID(stack, present)
	}
	return ""
}
