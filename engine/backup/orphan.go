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
// Those of a stack with a ttl, such as a preview, are marked as disposable, and go in three steps:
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

// isDisposed reports whether a subject has no stack, no data on any node, and no run in progress.
func (s *subject) isDisposed(v state.View) bool {
	return s.isOrphaned(v) && len(v.Copies(s.id)) == 0 && len(s.open) == 0
}

// postponeDeletion reports whether nothing of an orphaned subject may leave a target now. If that will change, it also
// arranges for the pass to be repeated.
func (p *pass) postponeDeletion(target string) bool {
	// The clock may be wrong (leap), or the stack may still run in another cluster that uses the target. Each backup of
	// the cluster's state looks for such a cluster, so awaitsState repeats the pass after the next one. That serves for
	// the clock too, because nothing else revisits a stack that is gone.
	if p.leap != 0 || OtherWriter(p.v, target) != "" {
		p.awaitsState = true
		return true
	}
	// A rehearsal never changes the real cluster's targets, and a restored cluster deletes nothing for a day.
	return p.v.IsRehearsal() || !p.reachedOrWake(heldUntil(p.v))
}

// expireOrphans dates the disposable backups of a stack that is gone, and gives them up when their time has passed.
func (p *pass) expireOrphans(s *subject) {
	if !s.isOrphaned(p.v) {
		return
	}
	c := &api.ChangeBackups{}
	for _, b := range s.backups {
		if !b.Disposable || b.ExpiredAt != nil || p.postponeDeletion(b.Target) {
			continue
		}
		switch {
		case b.OrphanedAt == nil: // the countdown starts
			b = proto.CloneOf(b)
			b.OrphanedAt = timestamppb.New(p.now)
			c.Put = append(c.Put, b)
		// If the time hasn't come, reachedOrWake has the pass repeated then.
		case p.reachedOrWake(b.OrphanedAt.AsTime().Add(keepOrphaned)) && s.isDisposed(p.v):
			c.Put = append(c.Put, expiredAt(b, p.now))
		}
	}
	if len(c.Put) > 0 {
		p.propose(c)
	}
}

// disposableRuns returns the ended runs that may have left disposable data on a target, even if they have failed. The
// last to end comes first. The last few stay until the repository is deleted.
func (s *subject) disposableRuns(target string) []*api.BackupRun {
	return filter(s.ended, func(r *api.BackupRun) bool { return r.Disposable && r.Target == target })
}

// deletesRepository reports whether a forget run leaves its repository without any use. run.Forget must already list
// the expired backups that it removes. The node still keeps a repository that has a snapshot which isn't disposable.
func (p *pass) deletesRepository(s *subject, run *api.BackupRun) bool {
	if !s.isOrphaned(p.v) {
		return false
	}
	for _, b := range s.backups {
		if b.Target == run.Target && !slices.Contains(run.Forget, b.Id) {
			return false
		}
	}
	if p.postponeDeletion(run.Target) {
		return false
	}
	// The run removes the last backups. They have expired or an admin has removed them, so nothing is left to wait for,
	// whether they were disposable or not.
	if len(run.Forget) > 0 {
		return true
	}
	// A first backup that was cut off leaves a repository without rows. That stays for as long as a backup would.
	last := firstOrNil(s.disposableRuns(run.Target))
	return last != nil && p.reachedOrWake(last.EndedAt.AsTime().Add(keepOrphaned)) && s.isDisposed(p.v)
}

// orphanProblem says what will become of the backups of a track whose stack is gone. Such a track only exists while it
// has a usable backup.
func (t *track) orphanProblem(v state.View) problem {
	if slices.ContainsFunc(t.usable, func(b *api.Backup) bool { return !b.Disposable }) {
		text := "the backups stay until an admin runs `orch backup rm " + t.id + " --all`"
		return problem{"its stack is gone", manualAdvice(text)}
	}
	text := "the backups expire once the volume has left the trash"
	if slices.ContainsFunc(v.Copies(t.id), func(row *api.Volume) bool { return !row.InTrash() }) {
		text = "the backups expire once the volume is removed with `orch volume rm " + t.id + "` and purged"
	}
	if since := t.usable[0].OrphanedAt; since != nil {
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
		if last.GetDeletesRepository() && keepsFailing(last) && !s.hasUsableOn(t.Name) {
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
