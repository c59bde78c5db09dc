package backup

import (
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A replay reads a backup of a history. If none reaches far enough, the restore's run begins in the step BackupCapture,
// and waits there for a new one, its capture. The capture's id follows from the restore's, so a new leader finds it,
// and no clock has to tell whether a backup has begun late enough.

// capturePatience is how long a capture waits for a scheduled run. A backup that is under way uploads much of what the
// capture needs. But it may also be reading the whole repository, or waiting for its turn, while a site is down.
const capturePatience = time.Minute

// isCapture reports whether a run backs up a history for a restore.
func isCapture(run *api.BackupRun) bool { return run.Kind == api.RunBackup && run.Replay != nil }

func awaitsCapture(run *api.BackupRun) bool { return run.Step == api.BackupCapture }

// advanceCaptures starts the captures that a subject's restores wait for, and hands over their results.
func (p *pass) advanceCaptures(s *subject) {
	for _, restore := range filter(s.openRuns, awaitsCapture) {
		capture := p.v.BackupRun(s.id, state.CaptureID(restore))
		if capture == nil {
			p.startCapture(s, restore)
		} else if !capture.Open() {
			p.finishCapture(restore, capture)
		}
	}
}

// startCapture starts the capture of a restore once nothing is in its way, or fails the restore.
func (p *pass) startCapture(s *subject, restore *api.BackupRun) {
	t := s.trackOf(restore)
	if t == nil || !t.isDeclared() {
		p.failCapture(restore, phrase.BackupUndeclared)
		return
	}
	capture := t.newBackup(p.v, p.now)
	capture.Id = state.CaptureID(restore)
	capture.By = restore.By
	capture.Replay = restore.Replay

	waitingSince := restore.CreatedAt.AsTime()
	if other := s.blockingRun(capture); other != nil {
		// An operator's backup is left to finish, which its own deadline limits.
		if !isRequested(other) && p.reachedOrWake(waitingSince.Add(capturePatience)) {
			p.putRun(withOutcome(other, api.OutcomeCancelled, phrase.YieldsToRestore, p.now))
		}
		return
	}
	o := p.start(s, capture)
	if o == nil {
		return
	}
	if o.isLasting() || p.reachedOrWake(waitingSince.Add(queueTimeout)) {
		p.failCapture(restore, o.why)
	}
}

// finishCapture lets a restore read the backup that its capture has made, or fails it if there is none.
func (p *pass) finishCapture(restore, capture *api.BackupRun) {
	if capture.Outcome != api.OutcomeSucceeded {
		p.failCapture(restore, phrase.ReasonOf(capture))
		return
	}
	made := p.v.Backup(capture.Subject, capture.Work.Snapshot)
	if made == nil || made.ExpiredAt != nil {
		p.failCapture(restore, phrase.BackupDeleted(capture.Work.Snapshot))
		return
	}
	restore = proto.CloneOf(restore)
	restore.Step = api.BackupRunning
	restore.Backup = made
	restore.Target = made.Target
	p.putRun(restore)
}

func (p *pass) failCapture(restore *api.BackupRun, why *api.Phrase) {
	p.fail(restore, phrase.CaptureFailed(restore.Subject, why))
}
