package backup

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/operation"
)

// How runs start. There are two ways, which both end in pass.start:
//
//   - An operator's request is stored as a queued run. startQueued starts it once nothing is in its way, or fails it.
//   - A scheduled run is normally only stored if it can start at once. Otherwise startScheduled drops it, and a later
//     pass makes a new one, as the work is still due.

const (
	// defaultTimeout is for runs that have no declaration.
	defaultTimeout = 12 * time.Hour
	// queueTimeout is how long a queued run waits for a release or an operation.
	queueTimeout = 10 * time.Minute
	// maxRunsPerNode is how many runs on one target a node may have before the schedule waits. Operators don't.
	maxRunsPerNode = 4
	// recheckAfter is when to look again at an obstacle whose end Planner.Note may not notice.
	recheckAfter = 5 * time.Second
)

// newRun returns a run without a node and a step, which is queued until start gives it those.
func newRun(v state.View, s *subject, kind, target, copy string, spec *api.BackupSpec, now time.Time) *api.BackupRun {
	// The time keeps a cluster that was restored, and so has returned to an old index, from using an id again.
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q %d %d", s.id, kind, target, copy, now.UnixNano(), v.Index()))
	run := &api.BackupRun{
		Subject: s.id, Id: fmt.Sprintf("%s-%x", now.UTC().Format("20060102-150405"), sum[:6]), Kind: kind,
		Target: target, Copy: copy, Spec: proto.CloneOf(spec), CreatedAt: timestamppb.New(now),
		Deadline: timestamppb.New(now.Add(cmp.Or(spec.GetTimeout().AsDuration(), defaultTimeout))),
	}
	if spec != nil {
		run.Spec.Origin = "" // rows don't record the position in the playbook
	}
	if last := s.lastLike(run); hasFailed(last) {
		run.Failures = last.Failures + 1
	}
	return run
}

// lastForget returns the last forget run that has ended on a target, or nil.
func (s *subject) lastForget(target string) *api.BackupRun {
	return s.lastLike(&api.BackupRun{Target: target, Kind: api.RunForget})
}

// lastLike returns the last run that has ended with the same kind, target and copy, or nil.
func (s *subject) lastLike(run *api.BackupRun) *api.BackupRun {
	return first(s.ended, func(r *api.BackupRun) bool {
		return r.Kind == run.Kind && r.Target == run.Target && r.Copy == run.Copy
	})
}

// newBackup returns a queued run that backs up a track.
func (t *track) newBackup(v state.View, now time.Time) *api.BackupRun {
	run := newRun(v, t.subject, api.RunBackup, t.spec.Target, t.copy, t.spec, now)
	run.NodeName, run.Backup = t.row.GetNodeName(), t.newest()
	return run
}

// IsQueued reports whether a run waits for the leader's loop to start it.
func IsQueued(run *api.BackupRun) bool { return run.Open() && run.Step == "" }

// blockingRun returns the started run that another one has to wait for, or nil.
func (s *subject) blockingRun(run *api.BackupRun) *api.BackupRun {
	return first(s.open, func(other *api.BackupRun) bool { return !IsQueued(other) && s.areExclusive(run, other) })
}

// areExclusive reports whether two runs of the subject must not be in progress at the same time.
func (s *subject) areExclusive(a, b *api.BackupRun) bool {
	// A copy of a volume has one run of each kind at a time, even if its target has changed.
	if !s.isCluster() && a.Kind == b.Kind && a.Copy == b.Copy {
		return true
	}
	if a.Target != b.Target {
		return false
	}
	if a.Kind == api.RunForget || b.Kind == api.RunForget {
		return true // restic locks the repository exclusively for a removal
	}
	if a.Kind != b.Kind {
		return false
	}
	if s.isCluster() {
		return true // both belong to the same track
	}
	// The first backup creates the repository, and two copies that do so at once would damage it.
	return !s.hasUsableOn(a.Target)
}

// startQueued starts the queued runs, oldest first, or fails those that can't start.
func (p *pass) startQueued(s *subject) {
	for _, run := range slices.Backward(filter(s.open, IsQueued)) {
		if s.blockingRun(run) != nil || p.awaitsPredecessor(s, run) {
			continue
		}
		o := p.start(s, run)
		if o == nil {
			continue
		}
		if !o.temporary || p.reachedOrWake(run.CreatedAt.AsTime().Add(queueTimeout)) {
			p.putRun(ended(run, api.OutcomeFailed, o.why, p.now))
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
		s.track(run.Copy, run.Target).prepareBackup(run)
	} else if !s.isCluster() {
		run.NodeId = p.v.NodeNamed(run.NodeName).Id // obstacleOf has checked that the node exists
	}
	change := &api.ChangeBackups{PutRuns: []*api.BackupRun{run}}
	if stopsTasks(run) {
		stop, err := operation.StopForBackup(p.v, run, p.now)
		if err != nil {
			var refusal *state.Refusal
			isInUse := errors.As(err, &refusal) && refusal.Kind == state.InUse
			return &obstacle{why: phrase.Quote(err.Error()), temporary: isInUse}
		}
		change.Volumes = stop
	}
	p.started[nodeAndTarget{run.NodeId, run.Target}]++
	// The rest of this pass has to see the run, as it may block others. Its queued version, if any, stays in the list.
	s.open = append(s.open, run)
	p.propose(change)
	return nil
}

func stopsTasks(run *api.BackupRun) bool {
	return run.Kind == api.RunBackup && run.Spec.GetConsistency() == api.ConsistencyStop
}

// prepareBackup fills in the fields of a backup's run that may have changed while it was queued.
func (t *track) prepareBackup(run *api.BackupRun) {
	run.Backup = t.newest()
	if t.row != nil {
		run.NodeId, run.NodeName = t.row.NodeId, t.row.NodeName
		run.VolumeKey, run.Generation = t.row.Key(), t.row.Generation
	}
	run.RepositoryCheck = t.repositoryCheck(run) // reads run.Backup
	run.Set = t.placeInSet(run)
}

// startScheduled starts a run of the schedule if nothing is in its way.
func (p *pass) startScheduled(s *subject, run *api.BackupRun) {
	if s.blockingRun(run) != nil || p.v.IsRehearsal() || p.awaitsPredecessor(s, run) {
		return
	}
	// A sleeping service only wakes for a dump that is queued. So that run isn't dropped: start meets the same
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

// awaitsPredecessor reports whether a run waits for an earlier backup of its set. If that wait has a deadline,
// the pass is repeated then.
func (p *pass) awaitsPredecessor(s *subject, run *api.BackupRun) bool {
	t, until := s.track(run.Copy, run.Target).predecessor(run, p.now)
	p.wakeAt(until)
	return t != nil
}
