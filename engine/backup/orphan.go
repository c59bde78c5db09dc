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

// What becomes of backups and repositories once their stack is gone.

// keepOrphaned is how long disposable backups outlive their stack, even if its volumes are purged sooner.
const keepOrphaned = state.TrashFor

// isOrphaned reports whether the subject is a volume whose stack is gone.
func (s *subject) isOrphaned(v state.View) bool {
	return !s.isCluster() && v.Stack(api.StackOfSubject(s.id)) == nil
}

// isDisposed reports whether a subject has no stack, no data on any node, and no run in progress.
func (s *subject) isDisposed(v state.View) bool {
	return s.isOrphaned(v) && len(v.Copies(s.id))+len(s.open) == 0
}

// isHeld reports whether nothing of an orphaned subject may leave a target now.
func (p *pass) isHeld(target string) bool {
	if p.leap != 0 || OtherWriter(p.v, target) != "" { // the stack may still run in the other cluster
		p.awaitsState = true
		return true
	}
	return p.v.IsRehearsal() || !p.reached(heldUntil(p.v))
}

// expireOrphans dates the disposable backups of a stack that is gone, and gives them up when their time has passed.
func (p *pass) expireOrphans(s *subject) {
	if !s.isOrphaned(p.v) {
		return
	}
	c := &api.ChangeBackups{}
	for _, b := range s.backups {
		switch {
		case !b.Disposable, b.ExpiredAt != nil, p.isHeld(b.Target):
		case b.OrphanedAt == nil:
			b = proto.CloneOf(b)
			b.OrphanedAt = timestamppb.New(p.now)
			c.Put = append(c.Put, b)
		case p.reached(b.OrphanedAt.AsTime().Add(keepOrphaned)) && s.isDisposed(p.v):
			c.Put = append(c.Put, expiredAt(b, p.now))
		}
	}
	if len(c.Put) > 0 {
		p.propose(c)
	}
}

// disposableRuns returns the ended runs that may have left disposable data on a target, even if they have failed. The
// last few stay until the repository is deleted.
func (s *subject) disposableRuns(target string) []*api.BackupRun {
	return filter(s.ended, func(r *api.BackupRun) bool { return r.Disposable && r.Target == target })
}

// deletesRepository reports whether a forget run leaves its repository without any use.
func (p *pass) deletesRepository(s *subject, run *api.BackupRun) bool {
	if !s.isOrphaned(p.v) || slices.ContainsFunc(s.backups, func(b *api.Backup) bool {
		return b.Target == run.Target && !slices.Contains(run.Forget, b.Id)
	}) || p.isHeld(run.Target) {
		return false
	}
	runs := s.disposableRuns(run.Target)
	return len(run.Forget) > 0 ||
		len(runs) > 0 && p.reached(runs[0].EndedAt.AsTime().Add(keepOrphaned)) && s.isDisposed(p.v)
}

// orphanProblem says what will become of the backups of a track whose stack is gone.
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
		last := s.lastLike(&api.BackupRun{Kind: api.RunForget, Target: t.Name})
		if last.GetDeletesRepository() && keepsFailing(last) &&
			first(s.backups, func(b *api.Backup) bool { return b.Target == t.Name && b.ExpiredAt == nil }) == nil {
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
