package backup

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// A backup is deleted in two stages. First, retention or an admin marks its row as expired. Later, a forget run (after
// `restic forget`) removes it from the target, and then its row goes. This file starts those runs.
//
// In between, the cluster's state has to be backed up. Otherwise a cluster that is restored from the target would still
// list the backup, and fail to restore it.

const (
	// Pruning is expensive, so a repository has a forget run once in forgetEvery, or for each forgetBatch backups.
	forgetEvery = 24 * time.Hour
	forgetBatch = 100
	// maxWaitForState is the time after which an expired backup is removed although no backup of the cluster's state
	// knows that.
	maxWaitForState = 24 * time.Hour
)

// scheduleForget starts the runs that remove the expired backups of a subject from their targets, and the
// repositories that are no longer needed.
func (p *pass) scheduleForget(s *subject) {
	expired := filter(s.backups, func(b *api.Backup) bool { return b.ExpiredAt != nil })
	// If the stack is gone, there may be a repository to delete even without expired backups; see orphan.go.
	if len(expired) == 0 && !s.isOrphaned(p.v) {
		return
	}
	if !p.reachedOrWake(keepAllUntil(p.v)) {
		return // the cluster was restored less than a day ago, and its operator may need any backup
	}
	if p.doubtsClock() {
		p.wakeAfterStateBackup() // no other event revisits a stack that is gone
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
	if !p.reachedOrWake(s.forgetDue(p.v, target, len(expired))) {
		return
	}
	run := newRun(p.v, s, api.RunForget, target, "", nil, p.now)
	// A removal locks the repository, so it also lets queued runs go first.
	if s.blockingRun(run) != nil || slices.ContainsFunc(s.openRuns, IsQueued) {
		return
	}
	run.Forget = p.removableOrWake(target, expired)
	run.DeletesRepository = p.mayDeleteRepository(s, target, run.Forget)
	if len(run.Forget) == 0 && !run.DeletesRepository {
		return
	}
	if !s.isCluster() { // the leader removes the backups of the state itself
		node := avoidLastFailure(s.nodesForForget(p.v, expired), s.lastForget(target))
		if node == nil {
			return // the pass is repeated when a node comes up or gets restic
		}
		run.NodeName = node.Name
	}
	p.startScheduled(s, run)
}

// forgetDue returns when a repository with so many expired backups may have its next forget run; zero: at once.
func (s *subject) forgetDue(v state.View, target string, expired int) time.Time {
	last := s.lastForget(target)
	if last.GetOutcome() == api.OutcomeSucceeded && expired < forgetBatch {
		return last.EndedAt.AsTime().Add(forgetEvery)
	}
	return s.retryAt(v, last, forgetEvery)
}

// removableOrWake returns the ids of the expired backups that may be removed now. If all of them have to wait for a
// backup of the cluster's state, it has the pass repeated then.
func (p *pass) removableOrWake(target string, expired []*api.Backup) (ids []string) {
	if len(expired) == 0 {
		return nil
	}
	savedIndex := newestState(p.v, target).GetIndex()
	for _, b := range expired {
		isExpirySaved := b.Epoch <= savedIndex // the epoch is the index of the row's last change
		if isExpirySaved || p.reachedOrWake(b.ExpiredAt.AsTime().Add(maxWaitForState)) {
			ids = append(ids, b.Id)
		}
	}
	if len(ids) == 0 {
		p.wakeAfterStateBackup()
	}
	return ids
}

// nodesForForget returns the nodes that can remove a volume's backups, the best first. It prefers the nodes that know
// the repository's password anyway.
func (s *subject) nodesForForget(v state.View, expired []*api.Backup) []*api.Node {
	var knowPassword []*api.Node
	for _, row := range filter(v.Copies(s.id), isManagedOutsideTrash) {
		knowPassword = append(knowPassword, v.Node(row.NodeId))
	}
	if len(expired) > 0 {
		knowPassword = append(knowPassword, v.NodeNamed(expired[0].NodeName))
	}
	knowPassword = append(knowPassword, v.Engines()...)
	if able := filter(knowPassword, canRunRestic); len(able) > 0 {
		return able
	}
	return filter(v.Nodes(), canRunRestic)
}

// avoidLastFailure returns the first node, or nil. If the last run has failed there, it prefers the next one.
func avoidLastFailure(nodes []*api.Node, last *api.BackupRun) *api.Node {
	other := first(nodes, func(n *api.Node) bool { return !hasFailed(last) || n.Id != last.NodeId })
	return cmp.Or(other, firstOrNil(nodes))
}
