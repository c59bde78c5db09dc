package backup

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// What becomes of backups and repositories once their stack is gone. Ordinary backups stay until an admin deletes them.
// The backups of a stack with a ttl, such as a preview, are marked as disposable, and go in three steps:
//
//  1. Once the stack is gone, they get an OrphanedAt.
//  2. They expire keepOrphaned later, or once the volume has left the trash if that takes longer.
//  3. A forget run (forget.go) removes them. If none is left, it deletes the repository too.

// keepOrphaned is how long disposable backups outlive their stack, even if its volumes are purged sooner.
const keepOrphaned = state.TrashFor

// isOrphaned reports whether the subject is a volume whose stack is gone.
func (s *subject) isOrphaned(v state.View) bool {
	return !s.isCluster() && v.Stack(api.StackOfSubject(s.id)) == nil
}

// hasOnlyBackupsLeft reports whether a subject has no stack, no data on any node, and no run in progress.
func (s *subject) hasOnlyBackupsLeft(v state.View) bool {
	return s.isOrphaned(v) && len(v.Copies(s.id)) == 0 && len(s.openRuns) == 0
}

// mayDeleteOrWake reports whether the data of a stack that is gone may leave a target now. If that only has to wait, it
// has the pass repeated.
func (p *pass) mayDeleteOrWake(target string) bool {
	// The stack may still run in another cluster that uses the target, which each backup of the state looks for. A
	// stack that is gone has no events of its own, so that backup is also when to look at the clock again.
	if p.doubtsClock() || OtherWriter(p.v, target) != "" {
		p.wakeAfterStateBackup()
		return false
	}
	return !p.v.IsRehearsal() && p.reachedOrWake(keepAllUntil(p.v))
}

// expireOrphans dates the disposable backups of a stack that is gone, and gives them up when their time has passed.
func (p *pass) expireOrphans(s *subject) {
	if !s.isOrphaned(p.v) {
		return
	}
	c := &api.ChangeBackups{}
	for _, b := range s.backups {
		if !b.Disposable || b.ExpiredAt != nil || !p.mayDeleteOrWake(b.Target) {
			continue
		}
		switch {
		case b.OrphanedAt == nil: // the countdown starts
			b = proto.CloneOf(b)
			b.OrphanedAt = timestamppb.New(p.now)
			c.Put = append(c.Put, b)
		case p.reachedOrWake(b.OrphanedAt.AsTime().Add(keepOrphaned)) && s.hasOnlyBackupsLeft(p.v):
			c.Put = append(c.Put, asExpired(b, p.now))
		}
	}
	if len(c.Put) > 0 {
		p.propose(c)
	}
}

// disposableRuns returns the ended runs that may have left disposable data on a target, even if they have failed. The
// last to end comes first. The last few stay until the repository is deleted.
func (s *subject) disposableRuns(target string) []*api.BackupRun {
	return filter(s.endedRuns, func(r *api.BackupRun) bool { return r.Disposable && r.Target == target })
}

// mayDeleteRepository reports whether a repository is of no use once the backups with these ids are removed. The node
// still keeps a repository that has a snapshot which isn't disposable.
func (p *pass) mayDeleteRepository(s *subject, target string, removed []string) bool {
	if !s.isOrphaned(p.v) {
		return false
	}
	for _, b := range s.backups {
		if b.Target == target && !slices.Contains(removed, b.Id) {
			return false
		}
	}
	if !p.mayDeleteOrWake(target) {
		return false
	}
	// The run removes the last backups. They have expired or an admin has removed them, so nothing is left to wait for,
	// whether they were disposable or not.
	if len(removed) > 0 {
		return true
	}
	// A first backup that was cut off leaves a repository without rows. That stays for as long as a backup would.
	last := firstOrNil(s.disposableRuns(target))
	return last != nil && p.reachedOrWake(last.EndedAt.AsTime().Add(keepOrphaned)) && s.hasOnlyBackupsLeft(p.v)
}

// orphanProblem says what will become of the backups of a track whose stack is gone. Such a track only exists while it
// has an unexpired backup.
func (t *track) orphanProblem(v state.View) problem {
	if slices.ContainsFunc(t.unexpired, func(b *api.Backup) bool { return !b.Disposable }) {
		text := "the backups stay until an admin runs `orch backup rm " + t.id + " --all`"
		return problem{"its stack is gone", manualAdvice(text)}
	}
	text := "the backups expire once the volume has left the trash"
	if slices.ContainsFunc(v.Copies(t.id), func(row *api.Volume) bool { return !row.InTrash() }) {
		text = "the backups expire once the volume is removed with `orch volume rm " + t.id + "` and purged"
	}
	if since := t.newest().OrphanedAt; since != nil {
		text += ", but not before " + since.AsTime().Add(keepOrphaned).Format(time.RFC3339)
	}
	return problem{"its stack had a ttl and is gone", manualAdvice(text)}
}

// stuckDeletions returns a status for each repository whose deletion keeps failing. No track is left to report that.
func (s *subject) stuckDeletions(v state.View) (all []*api.BackupStatus) {
	if !s.isOrphaned(v) {
		return nil
	}
	for _, t := range v.BackupTargets() {
		last := s.lastForget(t.Name)
		if last.GetDeletesRepository() && keepsFailing(last) && !s.hasUnexpiredOn(t.Name) {
			all = append(all, &api.BackupStatus{
				Subject: s.id, Target: t.Name, State: api.BackupFailing, Runs: []*api.BackupRun{last},
				Problem: "its stack is gone, but its backups cannot be removed: " + phrase.Reason(last),
				Advice: fmt.Sprintf("an admin can fix the cause, or delete the folder %s on target %q if nobody "+
					"needs it; orch tries again every hour", api.RepositoryPath(s.id), t.Name),
				AdviceCode: api.AdviceManual,
			})
		}
	}
	return all
}
