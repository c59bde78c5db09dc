package backup

import (
	"fmt"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// diagnose returns the BackupStatus.state of a declared track, and the worst of its problems: the cases are ordered by
// severity.
func (t *track) diagnose(v state.View, lateAt, now time.Time) (string, problem) {
	if !lateAt.IsZero() && !now.Before(lateAt) {
		return api.BackupLate, t.lateProblem(v, now)
	}
	if corrupt := t.newestOnTarget().GetCorrupt(); len(corrupt) > 0 {
		text, steps := phrase.CorruptFiles(t.id, t.spec.Target, corrupt)
		return api.BackupRefuted, problem{text, advice{api.AdviceRunBackup, steps}}
	}
	if checked := lastChecked(t.unexpired); isRefuted(checked) {
		return api.BackupRefuted, t.refutedProblem(checked)
	}
	if t.lastBackupFailed(v) {
		return api.BackupFailing, t.whyNoNewBackup(v)
	}
	if t.isCluster() {
		if text := OtherWriter(v, t.target); text != "" {
			return api.BackupFailing, problem{text, manualAdvice(OtherWriterAdvice)}
		}
	}
	if t.newestGood() == nil {
		return api.BackupPending, t.whyNoNewBackup(v)
	}
	if p := t.maintenanceProblem(v, now); p.exists() {
		return api.BackupFailing, p
	}
	// The last backup is recent enough, but the next one won't start unless something changes.
	if o := t.obstacle(v); o.isLasting() {
		return api.BackupOK, o.problem()
	}
	return api.BackupOK, problem{}
}

func (t *track) lateProblem(v state.View, now time.Time) problem {
	late := problem{"there is no good backup", adviseBackup(t.id)}
	if last := t.newestGood(); last != nil {
		late.text = "the last good backup is " + age(now.Sub(takenAt(last))) + " old"
	}
	cause := t.whyNoNewBackup(v)
	if cause.exists() {
		late.text += ": " + cause.text
	} else if awaited := t.waitsFor(v, now); awaited != nil {
		late.text += ": " + phrase.Text(awaited)
	}
	if cause.advice.text != "" {
		late.advice = cause.advice
	}
	return late
}

func (t *track) refutedProblem(b *api.Backup) problem {
	text := fmt.Sprintf("backup %s failed its check: %s", b.ShortID(), b.Check.Error)
	steps := fmt.Sprintf("fix the cause, then run `orch backup run %s` and `orch backup verify %[1]s`", t.id)
	if foundDamage(b.Check) {
		steps = fmt.Sprintf("`orch backup run %s` tries to repair the repository and takes a new backup, "+
			"but earlier ones may stay damaged; then run `orch backup verify %[1]s`", t.id)
	}
	return problem{text, advice{api.AdviceRunBackup, steps}}
}

// lastBackupFailed reports whether the last attempt at a backup has failed. That doesn't count for a dump whose tasks
// an operator has stopped, because it can't be retried.
func (t *track) lastBackupFailed(v state.View) bool {
	last := t.lastRun(api.RunBackup)
	return hasFailed(last) && !t.wasOnlyInterrupted(last) && !t.isDumpSuspended(v)
}

// wasOnlyInterrupted reports whether a run has only failed because its volume got other data, as by an undelete. It is
// retried, and there is nothing to fix.
func (t *track) wasOnlyInterrupted(run *api.BackupRun) bool {
	if phrase.ReasonOf(run).GetCode() != phrase.RowChanged("").Code {
		return false
	}
	if attemptOf(run) > 1 {
		return false // whatever made the earlier attempts fail may still be there
	}
	return t.row != nil && !t.dataObstacle().isLasting() // otherwise the data was lost, not replaced
}

// whyNoNewBackup returns what keeps a track from getting a backup, if anything. What needs an operator comes first.
func (t *track) whyNoNewBackup(v state.View) problem {
	o := t.obstacle(v)
	if o.isLasting() {
		return o.problem()
	}
	if t.lastBackupFailed(v) {
		last := t.lastRun(api.RunBackup)
		if phrase.ReasonOf(last).GetCode() == phrase.ClusterRestored.Code { // there is no cause to fix
			return problem{"the last run was cut off: " + phrase.Reason(last), adviseBackup(t.id)}
		}
		return problem{"the last run failed: " + phrase.Reason(last), adviseBackup(t.id).afterFix()}
	}
	if o != nil {
		return o.problem()
	}
	if run := t.openRun(api.RunBackup); run != nil && !IsQueued(run) {
		steps := "wait for its end, or run `orch backup cancel " + t.id + "`"
		return problem{"a backup is in progress", manualAdvice(steps)}
	}
	return problem{}
}

func (o *obstacle) problem() problem { return problem{phrase.Text(o.why), o.advice} }

// maintenanceProblem returns what is wrong with the checks or the removal of backups, for a track that has good ones.
func (t *track) maintenanceProblem(v state.View, now time.Time) problem {
	if p := t.overdueCheckProblem(v, now); p.exists() {
		return p
	}
	verifyAgain := adviseVerification(t.id).afterFix()
	if why := t.whyUnproven(); why != "" {
		return problem{"no dump has been loaded yet: " + why, verifyAgain}
	}
	// The target has failed a read, without proof that the backup is bad. diagnose reports refuted backups itself.
	if read := t.lastRead().GetWork(); read.GetUnreadable() && !read.Refuted {
		return problem{"the last attempt to read a backup failed: " + read.Error, verifyAgain}
	}
	// The target fills up if this goes on.
	if last := t.lastForget(t.spec.Target); keepsFailing(last) {
		text := "old backups cannot be removed: " + phrase.Reason(last)
		return problem{text, manualAdvice("fix the cause; orch tries again every hour")}
	}
	return problem{}
}

// overdueCheckProblem reports a check that is overdue by more than its grace period. The track must have a backup.
func (t *track) overdueCheckProblem(v state.View, now time.Time) problem {
	every := t.spec.VerifyEvery.AsDuration()
	if every <= 0 {
		return problem{}
	}
	due := t.checkDue()
	if due.IsZero() {
		// The first check has been due since there has been both a backup and a playbook that asks for checks.
		asksForChecks := func(b *api.BackupSpec) bool { return b.GetVerifyEvery().AsDuration() > 0 }
		oldest := t.unexpired[len(t.unexpired)-1] // they are sorted newest first
		due = span.Later(t.declaredSince(v, asksForChecks), oldest.TakenAt.AsTime())
	}
	if now.Sub(due) < grace(every) {
		return problem{}
	}
	text := "a check has been overdue for " + age(now.Sub(due))
	if _, o := t.newCheck(v, t.newest(), nil, now); o != nil {
		text += ": " + phrase.Text(o.why)
	} else if last := t.lastRun(api.RunVerify); hasFailed(last) {
		text += ": " + phrase.Reason(last)
	}
	return problem{text, adviseVerification(t.id)}
}

// age returns a duration in whole minutes, or in days if it is long.
func age(d time.Duration) string {
	if d >= 3*day {
		return fmt.Sprintf("%d days", d/day)
	}
	text := strings.TrimSuffix(max(d, time.Minute).Truncate(time.Minute).String(), "0s")
	return strings.Replace(text, "h0m", "h", 1)
}
