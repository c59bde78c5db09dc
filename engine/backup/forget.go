package backup

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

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
	if len(expired) == 0 && !s.isOrphaned(p.v) || !p.reached(heldUntil(p.v)) {
		return
	}
	if p.leap != 0 {
		p.awaitsState = true // no other event revisits a stack that is gone
		return
	}
	for _, target := range p.v.BackupTargets() {
		there := filter(expired, func(b *api.Backup) bool { return b.Target == target.Name })
		if len(there)+len(s.disposableRuns(target.Name)) == 0 {
			continue
		}
		run := newRun(p.v, s, api.RunForget, target.Name, "", nil, p.now)
		last := s.lastLike(run)
		due := s.retryAt(p.v, last, forgetEvery)
		if last.GetOutcome() == api.OutcomeSucceeded && len(there) < forgetBatch {
			due = last.EndedAt.AsTime().Add(forgetEvery)
		}
		if !p.reached(due) || s.rival(run) != nil || slices.ContainsFunc(s.open, IsQueued) {
			continue
		}
		if len(there) > 0 {
			run.Forget = p.removable(there)
		}
		if run.DeletesRepository = p.deletesRepository(s, run); run.DeletesRepository || len(run.Forget) > 0 {
			run.NodeName = s.forgetter(p.v, cmp.Or(there...), last)
			p.startScheduled(s, run)
		}
	}
}

// removable returns the ids of those expired backups on one target that a cluster which is restored from there
// wouldn't ask for.
func (p *pass) removable(expired []*api.Backup) (ids []string) {
	seen := newestState(p.v, expired[0].Target).GetIndex()
	for _, b := range expired {
		if b.Epoch <= seen || p.reached(b.ExpiredAt.AsTime().Add(forgetUnseen)) {
			ids = append(ids, b.Id)
		}
	}
	p.awaitsState = p.awaitsState || len(ids) == 0
	return ids
}

// forgetter returns the name of the node that removes a backup, or "" for the leader. A node that has the volume is
// preferred, as it knows the repository's password anyway. b may be nil.
func (s *subject) forgetter(v state.View, b *api.Backup, last *api.BackupRun) string {
	if s.isCluster() {
		return ""
	}
	var candidates []*api.Node
	for _, row := range filter(v.Copies(s.id), isCurrent) {
		candidates = append(candidates, v.Node(row.NodeId))
	}
	candidates = append(append(candidates, v.NodeNamed(b.GetNodeName())), v.Engines()...)
	able := filter(candidates, func(n *api.Node) bool { return nodeObstacle(n, "") == nil })
	if len(able) == 0 {
		able = filter(v.Nodes(), func(n *api.Node) bool { return nodeObstacle(n, "") == nil })
	}
	for _, n := range able {
		if last.GetOutcome() != api.OutcomeFailed || last.NodeId != n.Id {
			return n.Name
		}
	}
	if len(able) > 0 {
		return able[0].Name
	}
	return b.GetNodeName()
}

// keepsFailing reports whether a run, which may be nil, is at least the third in a row to fail.
func keepsFailing(run *api.BackupRun) bool {
	return run.GetOutcome() == api.OutcomeFailed && run.Failures >= 2
}
