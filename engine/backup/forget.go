package backup

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// A backup is deleted in two stages. First, retention or an admin marks its row as expired. Later, a forget run (after
// `restic forget`) removes it from the target, and then its row goes. This file starts those runs.
//
// In between, the cluster's state has to be backed up. Otherwise a cluster that is restored from the target would still
// list the backup, and fail to restore it. p.awaitsState has the pass repeated after the next such backup.

const (
	// Pruning is expensive, so a repository has a forget run once in forgetEvery, or for each forgetBatch backups.
	forgetEvery = 24 * time.Hour
	forgetBatch = 100
	// forgetUnseen is when an expired backup is removed although no backup of the cluster's state knows that.
	forgetUnseen = 24 * time.Hour
)

// scheduleForget starts the runs that remove the expired backups of a subject from their targets, and the
// repositories that are no longer needed.
func (p *pass) scheduleForget(s *subject) {
	expired := filter(s.backups, func(b *api.Backup) bool { return b.ExpiredAt != nil })
	// If the stack is gone, there may be a repository to delete even without expired backups; see orphan.go.
	if len(expired) == 0 && !s.isOrphaned(p.v) {
		return
	}
	if !p.reachedOrWake(heldUntil(p.v)) {
		return // the cluster was restored less than a day ago, and its operator may need any backup
	}
	if p.leap != 0 { // the clock may be wrong
		p.awaitsState = true // no other event revisits a stack that is gone
		return
	}
	for _, target := range p.v.BackupTargets() {
		onTarget := filter(expired, func(b *api.Backup) bool { return b.Target == target.Name })
		// A preview's backup that was cut off may have left a repository, of which only its run tells.
		if len(onTarget) > 0 || len(s.disposableRuns(target.Name)) > 0 {
			p.scheduleForgetOn(s, target.Name, onTarget)
		}
	}
}

// scheduleForgetOn is scheduleForget for one target, with the expired backups there.
func (p *pass) scheduleForgetOn(s *subject, target string, expired []*api.Backup) {
	last := s.lastForget(target)
	due := s.retryAt(p.v, last, forgetEvery) // the pause after a failure, which is at most forgetEvery
	if last.GetOutcome() == api.OutcomeSucceeded && len(expired) < forgetBatch {
		due = last.EndedAt.AsTime().Add(forgetEvery)
	}
	if !p.reachedOrWake(due) {
		return
	}
	run := newRun(p.v, s, api.RunForget, target, "", nil, p.now)
	// A removal locks the repository, so it also lets queued runs go first.
	if s.blockingRun(run) != nil || slices.ContainsFunc(s.open, IsQueued) {
		return
	}
	if len(expired) > 0 {
		run.Forget = p.removable(expired)
		if len(run.Forget) == 0 {
			p.awaitsState = true
		}
	}
	run.DeletesRepository = p.deletesRepository(s, run) // reads run.Forget
	if run.DeletesRepository || len(run.Forget) > 0 {
		run.NodeName = s.nodeForForget(p.v, firstOrNil(expired), last)
		p.startScheduled(s, run)
	}
}

// removable returns the ids of the expired backups that may be removed now: the newest saved state knows of their
// expiry, or they have waited for that for forgetUnseen. expired isn't empty, and is all on one target.
func (p *pass) removable(expired []*api.Backup) (ids []string) {
	savedIndex := newestState(p.v, expired[0].Target).GetIndex()
	for _, b := range expired {
		isExpirySaved := b.Epoch <= savedIndex // the epoch is the index of the row's last change
		if isExpirySaved || p.reachedOrWake(b.ExpiredAt.AsTime().Add(forgetUnseen)) {
			ids = append(ids, b.Id)
		}
	}
	return ids
}

// nodeForForget returns the name of the node that removes a backup, or "" for the leader. A node that has the volume is
// preferred, as it knows the repository's password anyway. b may be nil. last is the previous forget run, or nil. If it
// has failed, its node is only used if no other candidate can run restic.
func (s *subject) nodeForForget(v state.View, b *api.Backup, last *api.BackupRun) string {
	if s.isCluster() {
		return ""
	}
	var candidates []*api.Node
	for _, row := range filter(v.Copies(s.id), isCurrent) {
		candidates = append(candidates, v.Node(row.NodeId))
	}
	candidates = append(candidates, v.NodeNamed(b.GetNodeName()))
	candidates = append(candidates, v.Engines()...)
	able := filter(candidates, canRunRestic)
	if len(able) == 0 {
		able = filter(v.Nodes(), canRunRestic)
	}
	for _, n := range able {
		failedThere := hasFailed(last) && last.NodeId == n.Id
		if !failedThere {
			return n.Name
		}
	}
	if len(able) > 0 {
		return able[0].Name
	}
	return b.GetNodeName() // no node can run restic, so the run won't start
}

// keepsFailing reports whether a run, which may be nil, is at least the third in a row to fail.
func keepsFailing(run *api.BackupRun) bool {
	return hasFailed(run) && run.Failures >= 2 // Failures only counts the runs before it
}
