package backup

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// defaultTimeout is for runs that have no declaration.
const defaultTimeout = 12 * time.Hour

// newRun returns a run without a node and a step, which is queued until start gives it those.
func newRun(v state.View, s *subject, kind, target, copy string, spec *api.BackupSpec, now time.Time) *api.BackupRun {
	// The time keeps a cluster that was restored, and so has returned to an old index, from using an id again.
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q %d %d", s.id, kind, target, copy, now.UnixNano(), v.Index()))
	run := &api.BackupRun{
		Subject: s.id, Id: fmt.Sprintf("%s-%x", now.UTC().Format("20060102-150405"), sum[:6]), Kind: kind,
		Target: target, Copy: copy, Spec: proto.CloneOf(spec), CreatedAt: timestamppb.New(now),
		Deadline: timestamppb.New(now.Add(cmp.Or(spec.GetTimeout().AsDuration(), defaultTimeout))),
	}
	if spec != nil {
		run.Spec.Origin = "" // rows don't record the position in the playbook
	}
	if last := s.previousRun(run); hasFailed(last) {
		run.Failures = last.Failures + 1
	}
	return run
}

// newBackup returns a queued run that backs up a track.
func (t *track) newBackup(v state.View, now time.Time) *api.BackupRun {
	run := newRun(v, t.subject, api.RunBackup, t.spec.Target, t.copy, t.spec, now)
	run.NodeName, run.Backup = t.row.GetNodeName(), t.newestOnTarget()
	return run
}

// IsQueued reports whether a run waits for the leader's loop to start it.
func IsQueued(run *api.BackupRun) bool { return run.Open() && run.Step == "" }

func stopsTasks(run *api.BackupRun) bool {
	return run.Kind == api.RunBackup && run.Spec.GetConsistency() == api.ConsistencyStop
}

// withOutcome returns a copy of a run with its outcome.
func withOutcome(run *api.BackupRun, outcome string, why *api.Phrase, now time.Time) *api.BackupRun {
	run = proto.CloneOf(run)
	run.Outcome = outcome
	run.ReasonPhrase = why
	run.EndedAt = timestamppb.New(now)
	return run
}

// isDone reports whether the work of a run's last step was reported.
func isDone(run *api.BackupRun) bool {
	if !run.Worked() {
		return false
	}
	if run.Step == api.BackupLastPass {
		return run.Kind == api.RunSnapshot // a volume snapshot stays on its node, so it has no upload
	}
	return run.Step == api.BackupRunning || run.Step == api.BackupUpload
}

// isRequested reports whether an operator has asked for a run, as opposed to the schedule.
func isRequested(run *api.BackupRun) bool { return run.By != "" }

// hasFailed reports whether a run, which may be nil, has ended with a failure.
func hasFailed(run *api.BackupRun) bool { return run.GetOutcome() == api.OutcomeFailed }

// attemptOf returns 1 for a first attempt, 2 for its retry, and so on.
func attemptOf(run *api.BackupRun) uint32 { return run.Failures + 1 }

// keepsFailing reports whether a run, which may be nil, is at least the third in a row to fail.
func keepsFailing(run *api.BackupRun) bool { return hasFailed(run) && attemptOf(run) >= 3 }

// blockingRun returns the started run that another one has to wait for, or nil.
func (s *subject) blockingRun(run *api.BackupRun) *api.BackupRun {
	return first(s.openRuns, func(other *api.BackupRun) bool { return !IsQueued(other) && s.areExclusive(run, other) })
}

// areExclusive reports whether two runs of the subject must not be in progress at the same time.
func (s *subject) areExclusive(a, b *api.BackupRun) bool {
	// A copy of a volume has one run of each kind at a time, even if its target has changed.
	if !s.isCluster() && a.Kind == b.Kind && a.Copy == b.Copy {
		return true
	}
	if a.Target != b.Target {
		return false
	}
	if a.Kind == api.RunForget || b.Kind == api.RunForget {
		return true // restic locks the repository exclusively for a removal
	}
	if a.Kind != b.Kind {
		return false
	}
	if s.isCluster() {
		return true // both belong to the same track
	}
	// The first backup creates the repository, and two copies that do so at once would damage it.
	return !s.hasUnexpiredOn(a.Target)
}
