package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// readAllDays is the number of days in which checks read all data of a repository.
const readAllDays = 30

// result is the work of a run or the check of a backup. It may be a nil pointer.
type result interface {
	GetError() string
	GetErrorCode() string
}

// errorCode returns the kind of a result's error, or "" if it has none.
func errorCode(r result) string {
	if r.GetError() == "" {
		return ""
	}
	if code := r.GetErrorCode(); code != "" {
		return code
	}
	return legacyErrorCode(r.GetError())
}

// foundDamage reports whether a result blames the repository, and not the node, the network or a job.
func foundDamage(r result) bool { return errorCode(r) == api.BackupErrorDamaged }

// isKeyless reports whether the last attempt to add to a backup's repository has found that without its keys.
func (s *subject) isKeyless(b *api.Backup) bool {
	last := first(s.ended, func(r *api.BackupRun) bool {
		return r.Kind == api.RunBackup && r.Target == b.Target && r.Outcome != api.OutcomeCancelled
	})
	return errorCode(last.GetWork()) == api.BackupErrorKeyless
}

// lastRead returns the last verification or restore that shows whether the track's backups can be read, or nil.
func (t *track) lastRead() *api.BackupRun {
	return first(t.ended, func(r *api.BackupRun) bool {
		w := r.Work
		return (r.Kind == api.RunVerify || r.Kind == api.RunRestore) && t.has(r) &&
			w != nil && (w.Error == "" || w.Refuted || w.Unreadable)
	})
}

// repositoryCheck returns how a run checks its repository before it backs up the track, or nil if it doesn't.
func (t *track) repositoryCheck(run *api.BackupRun) *api.RepositoryCheck {
	c, now, last := &api.RepositoryCheck{}, run.CreatedAt.AsTime(), t.startOf(run.Backup)
	wasUnreadable := slices.ContainsFunc(t.ended, func(r *api.BackupRun) bool {
		return r.Kind == api.RunRestore && foundDamage(r.Work) &&
			!r.EndedAt.AsTime().Before(last)
	})
	for _, b := range t.usable {
		switch {
		case b.Target != run.Target:
		case b.Check.GetOfRepository():
			c.Broken = append(c.Broken, b.ShortID())
		default:
			c.Whole = append(c.Whole, b.ShortID())
			wasUnreadable = wasUnreadable ||
				foundDamage(b.Check) && !b.Check.At.AsTime().Before(last)
		}
	}
	switch {
	case run.By == "" && run.Failures%4 == 3 &&
		!foundDamage(t.runOf(t.ended, api.RunBackup).GetWork()):
		return nil // the check itself may be what fails, as for lack of memory
	case run.Backup == nil:
	case run.By == "" && run.Failures%2 == 1: // a read that can't finish must not prevent all backups
	case run.By == "" && run.Failures == 0 && !wasUnreadable && isSamePeriod(last, now, time.Hour):
		return nil
	case wasUnreadable, len(run.Backup.Corrupt) > 0:
		c.Part, c.Parts = 1, 1
	case t.isFirstOfDay(run):
		days := max(1, int64(run.Spec.GetEvery().AsDuration()/day))
		parts := max(1, readAllDays/days)
		c.Part, c.Parts = uint32(now.Unix()/86400/days%parts+1), uint32(parts)
	}
	return c
}

func isSamePeriod(a, b time.Time, length time.Duration) bool {
	return a.Truncate(length).Equal(b.Truncate(length))
}

// startOf returns when the run was created that has made a backup, or else when that was taken. b may be nil.
func (s *subject) startOf(b *api.Backup) time.Time {
	run := first(s.ended, func(r *api.BackupRun) bool { return b != nil && r.Work.GetSnapshot() == b.Id })
	if run != nil {
		return run.CreatedAt.AsTime()
	}
	return b.GetTakenAt().AsTime()
}

// isFirstOfDay reports whether no copy has been backed up to a run's repository on its day, or is reading that now.
func (s *subject) isFirstOfDay(run *api.BackupRun) bool {
	newest := first(s.backups, func(b *api.Backup) bool { return b.Target == run.Target })
	return !isSamePeriod(s.startOf(newest), run.CreatedAt.AsTime(), day) &&
		!slices.ContainsFunc(s.open, func(r *api.BackupRun) bool {
			return r.Target == run.Target && r.RepositoryCheck.GetParts() > 0
		})
}

// corruptAfter returns the Backup.corrupt of a run. Only a check that reads data shows that such files are gone.
func corruptAfter(run *api.BackupRun) []string {
	if found := run.Work.Damage.GetCorrupt(); len(found) > 0 || run.RepositoryCheck.GetParts() > 0 {
		return found
	}
	return run.Backup.GetCorrupt()
}

// broken returns the backups that a run has found to lack data, as refuted ones. They aren't given up, because restic
// can restore the rest of their files, and what they lack may be put back.
func (p *pass) broken(s *subject, run *api.BackupRun, lost []*api.Backup) (all []*api.Backup) {
	for _, b := range s.backups {
		if b.Target == run.Target && b.Copy == run.Copy && !slices.Contains(lost, b) &&
			slices.Contains(run.Work.Damage.GetBroken(), b.ShortID()) {
			b = proto.CloneOf(b)
			b.Check = &api.BackupCheck{
				At: timestamppb.New(p.now), NodeName: run.NodeName, OfRepository: true,
				Error: "the target has lost some of its data",
			}
			all = append(all, b)
		}
	}
	return all
}
