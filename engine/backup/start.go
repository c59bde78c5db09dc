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
	"orch/internal/span"
)

const (
	// defaultTimeout is for runs that have no declaration.
	defaultTimeout = 12 * time.Hour
	// queueTimeout is how long a queued run waits for a release or an operation.
	queueTimeout = 10 * time.Minute
	// maxRunsPerNode is how many runs on one target a node may have before the schedule waits. Operators don't.
	maxRunsPerNode = 4
	// recheckAfter is when to look again at an obstacle whose end may not mark the stack.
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
		run.Spec.Origin = ""
	}
	if last := s.lastLike(run); last.GetOutcome() == api.OutcomeFailed {
		run.Failures = last.Failures + 1
	}
	return run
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

// rival returns the started run that another one has to wait for, or nil.
func (s *subject) rival(run *api.BackupRun) *api.BackupRun {
	// The first backup creates the repository, and two that do so at once would damage it.
	creates := first(s.backups, func(b *api.Backup) bool { return b.Target == run.Target && b.ExpiredAt == nil }) == nil
	return first(s.open, func(r *api.BackupRun) bool {
		switch {
		case IsQueued(r):
			return false
		case r.Kind == run.Kind && r.Copy == run.Copy && !s.isCluster():
			return true
		case r.Target != run.Target:
			return false
		}
		return r.Kind == api.RunForget || run.Kind == api.RunForget ||
			r.Kind == run.Kind && (creates || s.isCluster())
	})
}

// admit starts the queued runs, oldest first, or fails those that can't start.
func (p *pass) admit(s *subject) {
	for _, run := range slices.Backward(filter(s.open, IsQueued)) {
		if s.rival(run) != nil || p.awaitsPredecessor(s, run) {
			continue
		}
		o := p.start(s, run)
		if o != nil && (!o.passes || p.reached(run.CreatedAt.AsTime().Add(queueTimeout))) {
			p.propose(&api.ChangeBackups{PutRuns: []*api.BackupRun{ended(run, api.OutcomeFailed, o.why, p.now)}})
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
	c := &api.ChangeBackups{PutRuns: []*api.BackupRun{run}}
	if run.Kind == api.RunBackup {
		t := s.track(run.Copy, run.Target)
		if run.Backup = t.newest(); t.row != nil {
			run.NodeId, run.NodeName = t.row.NodeId, t.row.NodeName
			run.VolumeKey, run.Generation = t.row.Key(), t.row.Generation
		}
		run.RepositoryCheck, run.Set = t.repositoryCheck(run), t.place(run)
	} else if !s.isCluster() {
		run.NodeId = p.v.NodeNamed(run.NodeName).Id
	}
	if run.Kind == api.RunBackup && run.Spec.GetConsistency() == api.ConsistencyStop {
		var err error
		if c.Volumes, err = operation.StopForBackup(p.v, run, p.now); err != nil {
			var refusal *state.Refusal
			passes := errors.As(err, &refusal) && refusal.Kind == state.InUse
			return &obstacle{why: phrase.Quote(err.Error()), passes: passes}
		}
	}
	p.started[[2]string{run.NodeId, run.Target}]++
	s.open = append(s.open, run)
	p.propose(c)
	return nil
}

// startScheduled starts a run of the schedule if nothing is in its way.
func (p *pass) startScheduled(s *subject, run *api.BackupRun) {
	if s.rival(run) != nil || p.v.IsRehearsal() || p.awaitsPredecessor(s, run) {
		return
	}
	if o := s.obstacleOf(p.v, run); o != nil && !o.wakes {
		return
	}
	n := p.v.NodeNamed(run.NodeName)
	if n != nil && runsAt(p.v, n, run.Target)+p.started[[2]string{n.Id, run.Target}] >= maxRunsPerNode {
		p.reached(p.now.Add(recheckAfter))
		return
	}
	if p.start(s, run) != nil { // its tasks sleep or can't be stopped now; in the queue, it starts later or fails
		p.propose(&api.ChangeBackups{PutRuns: []*api.BackupRun{run}})
	}
}

// runsAt returns how many runs on a target a node has.
func runsAt(v state.View, n *api.Node, target string) int {
	return len(filter(v.BackupRunsAt(n.Id), func(r *api.BackupRun) bool { return r.Target == target }))
}

// awaitsPredecessor reports whether a run waits for an earlier backup of its set.
func (p *pass) awaitsPredecessor(s *subject, run *api.BackupRun) bool {
	t, until := s.track(run.Copy, run.Target).predecessor(run, p.now)
	p.wake = span.Earlier(p.wake, until)
	return t != nil
}
