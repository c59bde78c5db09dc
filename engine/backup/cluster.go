package backup

import (
	"cmp"
	"maps"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// When the cluster's own state is backed up. A cluster that is restored from nothing only knows what is in that state,
// including the backups of volumes. So the state is saved soon after each important change, as well as by its schedule.
//
// The code compares positions in the replicated log. A row's Epoch is the index of the entry that last changed it, and
// the Index of a saved state is the last entry that it includes. So a state with Index 100 knows of a row with Epoch
// 90.

const (
	// minStateInterval is the shortest time between two backups of the cluster's state that changes cause.
	minStateInterval = time.Minute
	// stateTimeout is how long one may take, with its images. One that hangs holds up all others on its target.
	stateTimeout = 3 * time.Hour
	// keptStates is how many of the newest ones are kept, whatever their periods.
	keptStates = 5
)

// stateChanges has the indexes of the log that a backup of the cluster's state should include.
type stateChanges struct {
	lastImportant       uint64            // see isImportant
	lastRequestedBackup map[string]uint64 // of a volume, by target
}

// clusterSpec returns how the cluster's state is backed up to a target.
func clusterSpec(t *api.BackupTarget) *api.BackupSpec {
	return &api.BackupSpec{
		Target: t.Name, Every: durationpb.New(cmp.Or(t.ClusterEvery.AsDuration(), time.Hour)),
		Keep: &api.BackupKeep{Hourly: 24, Daily: 14, Monthly: 6}, Timeout: durationpb.New(stateTimeout),
	}
}

// stateDue returns when the cluster's state is due on a target, given when its schedule asks for it. The zero time
// means at once.
func (p *pass) stateDue(t *track, scheduled time.Time) time.Time {
	last := t.lastRun(api.RunBackup)
	if last == nil {
		return time.Time{}
	}
	savedIndex := t.newestOnTarget().GetIndex()

	// `orch backup run` waits until a saved state includes its new backup, so the state is due at once. That only holds
	// for one attempt: after a failure, the usual pauses apply.
	requestedIndex := p.toSave.lastRequestedBackup[t.target]
	hasFailedSince := last.Outcome != api.OutcomeSucceeded && last.Epoch >= requestedIndex
	if savedIndex < requestedIndex && !hasFailedSince {
		return time.Time{}
	}
	if savedIndex < p.toSave.lastImportant {
		every := t.spec.Every.AsDuration()
		// The gap is no longer than the schedule's interval, so the scheduled time needn't be considered.
		afterGap := last.CreatedAt.AsTime().Add(min(minStateInterval, every))
		return span.Later(afterGap, t.retryAt(p.v, last, every))
	}
	return scheduled
}

// isImportant reports whether a change of a row is worth a backup of the cluster's state. What the cluster can work out
// again isn't, such as tasks; nor are the rows of these backups themselves.
func isImportant(d state.Delta) bool {
	cameOrWent := d.Before == nil || d.After == nil
	switch row := cmp.Or(d.After, d.Before).(type) {
	case *api.Backup:
		old, _ := d.Before.(*api.Backup)
		hasExpired := old.GetExpiredAt() == nil && row.ExpiredAt != nil
		return row.Subject != api.ClusterSubject && (old == nil || hasExpired)
	case *api.Volume:
		old, _ := d.Before.(*api.Volume)
		return cameOrWent || old.Generation != row.Generation || old.NodeId != row.NodeId
	case *api.Node:
		return cameOrWent || !maps.Equal(d.Before.(*api.Node).Labels, row.Labels)
	case *api.Operator:
		return row.Ci == nil // the operator of a CI job is temporary
	case *api.Cluster, *api.Stack, *api.SecretValue, *api.Image, *api.Certificate, *api.BackupTarget, *api.Webhook,
		*api.RegistryLogin, *api.Allowance, *api.CiRule, *api.RouteSettings:
		return true
	}
	return false
}

// newestState returns the newest backup of the cluster's state on a target, or nil.
func newestState(v state.View, target string) *api.Backup {
	return first(Unexpired(v, api.ClusterSubject), func(b *api.Backup) bool { return b.Target == target })
}

// OtherWriterAdvice says what to do about an OtherWriter.
const OtherWriterAdvice = "remove one of them with `orch bootstrap --reset`, or give it another target; " +
	"to test a restore, use --rehearse"

// OtherWriter returns the problem if the last backup of the state has found another cluster writing to a target, or "".
func OtherWriter(v state.View, target string) string {
	last := first(v.BackupRunsOf(api.ClusterSubject), func(r *api.BackupRun) bool {
		// The run that marks a restored cluster has no work, so it hides what the old cluster has found.
		isRelevant := r.Kind == api.RunBackup || r.Kind == api.RunRestore
		return isRelevant && r.Target == target && r.Outcome == api.OutcomeSucceeded
	})
	if other := last.GetWork().GetOtherWriter(); other != "" {
		return "another cluster writes to the same target (" + other + ")"
	}
	return ""
}

// StateSaveOutcome tells `orch backup run` when to stop waiting after its run has ended. The wait is over once a saved
// state on the same target includes the new backup, or once an attempt to save one has failed. failure is that
// attempt's reason.
func StateSaveOutcome(v state.View, run *api.BackupRun) (over bool, failure *api.Phrase) {
	if newestState(v, run.Target).GetIndex() >= run.Epoch { // it includes the entry that has ended the run
		return true, nil
	}
	failed := first(v.BackupRunsOf(api.ClusterSubject), func(r *api.BackupRun) bool {
		isLaterAttempt := r.Kind == api.RunBackup && r.Target == run.Target && r.Epoch > run.Epoch
		return isLaterAttempt && !r.Open() && r.Outcome != api.OutcomeSucceeded
	})
	return failed != nil, phrase.ReasonOf(failed)
}
