package backup

import (
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/operation"
)

// How runs start. Apart from captures (capture.go), there are two ways, which both end in pass.start:
//
//   - An operator's request is stored as a queued run. startQueued starts it once nothing is in its way, or fails it.
//   - A scheduled run is normally only stored if it can start at once. Otherwise startScheduled drops it, and a later
//     pass makes a new one, as the work is still due.

const (
	// queueTimeout is how long a queued run waits for a release or an operation.
	queueTimeout = 10 * time.Minute
	// maxRunsPerNode is how many runs on one target a node may have before the schedule waits. Operators don't.
	maxRunsPerNode = 4
	// recheckAfter is when to look again at an obstacle whose end Planner.Note may not notice.
	recheckAfter = 5 * time.Second
)

// startQueued starts the queued runs, oldest first, or fails those that can't start.
func (p *pass) startQueued(s *subject) {
	for _, run := range slices.Backward(filter(s.openRuns, IsQueued)) {
		if s.blockingRun(run) != nil || p.awaitsEarlierInSet(s, run) {
			continue // other runs have their own deadlines, so queueTimeout doesn't apply
		}
		o := p.start(s, run)
		if o == nil {
			continue
		}
		if !o.temporary || p.reachedOrWake(run.CreatedAt.AsTime().Add(queueTimeout)) {
			p.putRun(withOutcome(run, api.OutcomeFailed, o.why, p.now))
		}
	}
}

// start gives a queued run its node and its first step, or returns why it can't.
func (p *pass) start(s *subject, queued *api.BackupRun) *obstacle {
	if o := s.obstacleOf(p.v, queued); o != nil {
		return o
	}
	run := proto.CloneOf(queued)
	run.Step = api.BackupRunning
	if run.Kind == api.RunBackup {
		s.trackOf(run).prepareBackup(run, triggerOf(queued))
	} else if !s.isCluster() {
		run.NodeId = p.v.NodeNamed(run.NodeName).Id // obstacleOf has checked that the node exists
	}
	change := &api.ChangeBackups{PutRuns: []*api.BackupRun{run}}
	if stopsTasks(run) {
		stop, err := operation.StopForBackup(p.v, run, p.now) // also gives the run its operation and another step
		if err != nil {
			var refusal *state.Refusal
			isInUse := errors.As(err, &refusal) && refusal.Kind == state.InUse
			return &obstacle{why: phrase.Quote(err.Error()), temporary: isInUse}
		}
		change.Volumes = stop
	}
	p.started[nodeAndTarget{run.NodeId, run.Target}]++
	// The rest of this pass has to see the run, as it may block others. Its queued version, if any, stays in the list.
	s.openRuns = append(s.openRuns, run)
	p.propose(change)
	return nil
}

// prepareBackup fills in the fields of a backup's run that may have changed while it was queued.
func (t *track) prepareBackup(run *api.BackupRun, cause trigger) {
	run.Backup = t.newestOnTarget()
	if t.row != nil {
		run.NodeId, run.NodeName = t.row.NodeId, t.row.NodeName
		run.VolumeKey, run.Generation = t.row.Key(), t.row.Generation
	}
	run.RepositoryCheck = t.repositoryCheck(run)
	run.Set = t.placeInSet(cause)
}

// startScheduled starts a run of the schedule if nothing is in its way.
func (p *pass) startScheduled(s *subject, run *api.BackupRun) {
	if s.blockingRun(run) != nil || p.v.IsRehearsal() || p.awaitsEarlierInSet(s, run) {
		return
	}
	// A sleeping service only wakes for a dump that is queued, so that run isn't dropped. start meets the same
	// obstacle, and the run is queued below.
	if o := s.obstacleOf(p.v, run); o != nil && !o.wakesService {
		return
	}
	if p.isNodeFull(run) {
		p.wakeAt(p.now.Add(recheckAfter)) // the node's runs may belong to other stacks
		return
	}
	if o := p.start(s, run); o != nil {
		// Its tasks sleep, or can't be stopped now. So it is queued, and startQueued starts it later or fails it.
		p.putRun(run)
	}
}

// isNodeFull reports whether a run's node has reached maxRunsPerNode, including the runs that aren't stored yet.
func (p *pass) isNodeFull(run *api.BackupRun) bool {
	n := p.v.NodeNamed(run.NodeName)
	if n == nil {
		return false
	}
	return runsAt(p.v, n, run.Target)+p.started[nodeAndTarget{n.Id, run.Target}] >= maxRunsPerNode
}

// runsAt returns how many runs on a target a node has.
func runsAt(v state.View, n *api.Node, target string) int {
	return len(filter(v.BackupRunsAt(n.Id), func(r *api.BackupRun) bool { return r.Target == target }))
}

// awaitsEarlierInSet reports whether a run waits for an earlier backup of its set. If that wait has a deadline,
// the pass is repeated then.
func (p *pass) awaitsEarlierInSet(s *subject, run *api.BackupRun) bool {
	wait := s.waitInSet(run, p.now)
	if wait != nil {
		p.wakeAt(wait.deadline)
	}
	return wait != nil
}

// Awaited returns what a queued run waits for, or nil.
func Awaited(v state.View, run *api.BackupRun, now time.Time) *api.Phrase {
	return loadInStack(v, run.Subject).awaited(v, run, now)
}

// awaited names the conditions that startQueued and startScheduled wait for, and has to change with them.
func (s *subject) awaited(v state.View, run *api.BackupRun, now time.Time) *api.Phrase {
	if r := s.blockingRun(run); r != nil {
		return phrase.AwaitsRun(r.Kind)
	}
	if o := s.obstacleOf(v, run); o != nil {
		return o.why
	}
	if wait := s.waitInSet(run, now); wait != nil {
		return phrase.AwaitsBackupOf(wait.volume)
	}
	if n := v.NodeNamed(run.NodeName); n != nil && !isRequested(run) && runsAt(v, n, run.Target) >= maxRunsPerNode {
		return phrase.AwaitsOtherRuns(n.Name)
	}
	return nil
}

// waitsFor returns what keeps a declared track's queued run, or else the backup that is due, from starting; or nil.
func (t *track) waitsFor(v state.View, now time.Time) *api.Phrase {
	if queued := first(t.openRuns, func(r *api.BackupRun) bool { return t.owns(r) && IsQueued(r) }); queued != nil {
		return t.awaited(v, queued, now)
	}
	if t.openRun(api.RunBackup) != nil || t.backupDue(v).After(now) {
		return nil
	}
	// A scheduled backup has no run while it waits, so this asks about the one that it would get.
	return t.awaited(v, t.newBackup(v, now), now)
}
