package backup

import (
	"cmp"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// scheduleCheck starts a check of a track's newest backup if one is due.
func (p *pass) scheduleCheck(t *track) {
	every := t.spec.GetVerifyEvery().AsDuration()
	if every == 0 || len(t.usable) == 0 || t.runOf(t.open, api.RunVerify) != nil ||
		!p.reached(span.Later(t.checkDue(), t.retryAt(p.v, t.runOf(t.ended, api.RunVerify), every))) {
		return
	}
	if run, o := t.newCheck(p.v, t.usable[0], nil, p.now); o == nil {
		p.startScheduled(t.subject, run)
	}
}

// checkDue returns when the next check of a track with backups is due; zero: at once.
func (t *track) checkDue() time.Time {
	last, every := lastChecked(t.usable), t.spec.GetVerifyEvery().AsDuration()
	if last == nil {
		return time.Time{}
	}
	if isRefuted(last) && last != t.usable[0] { // the alarm shouldn't last for a week if a newer backup is good
		every = min(every, lastRetry)
	}
	return last.Check.At.AsTime().Add(every)
}

// newCheck returns a queued run that checks a backup on a node or, for nil, on the best one.
func (t *track) newCheck(v state.View, b *api.Backup, on *api.Node, now time.Time) (*api.BackupRun, *obstacle) {
	how := cmp.Or(t.spec, declared(t.release, t.id), b.Spec)
	run := newRun(v, t.subject, api.RunVerify, b.Target, t.copy, how, now)
	if run.Backup = b; t.isCluster() {
		return run, nil
	}
	needs := t.needs(b, how)
	if on == nil {
		on = t.checker(v, b, needs, t.lastLike(run))
	}
	name := cmp.Or(on.GetName(), t.row.GetNodeName(), b.NodeName)
	if o := nodeObstacle(on, name); o != nil {
		return nil, o
	}
	if why := misfit(on, b, needs); why != "" {
		return nil, &obstacle{why: phrase.NoNodeForCheck(name, why)}
	}
	run.NodeName = name
	return run, nil
}

// needs returns the services whose tasks a check runs.
func (t *track) needs(b *api.Backup, how *api.BackupSpec) []*api.ServiceSpec {
	return filter(t.release.GetSpec().GetServices(), func(svc *api.ServiceSpec) bool {
		return svc.Name == how.GetVerify() ||
			b.Spec.GetConsistency() == api.ConsistencyDump && svc.Name == b.Spec.Service
	})
}

// checker returns the node for a check: another one than the volume's, as only that shows that the backup is of use
// without it. A node on which the last check couldn't run comes last. It returns nil if there is none.
func (t *track) checker(v state.View, b *api.Backup, needs []*api.ServiceSpec, last *api.BackupRun) *api.Node {
	own := v.NodeNamed(cmp.Or(t.row.GetNodeName(), b.NodeName))
	fits := func(n *api.Node) bool { return nodeObstacle(n, "") == nil && misfit(n, b, needs) == "" }
	var best, failed *api.Node
	for id := range v.NodesByLoad() {
		switch n := v.Node(id); {
		case n == own || !fits(n) || n.Availability != api.NodeActive:
		case last.GetOutcome() == api.OutcomeFailed && !last.Work.GetRefuted() && last.NodeId == id:
			failed = n
		case len(v.BackupRunsAt(id)) == 0:
			return n
		case best == nil:
			best = n
		}
	}
	if best == nil && fits(own) {
		return own
	}
	return cmp.Or(best, failed, own)
}

// misfit returns why a node can't hold a backup's data or run the tasks of its check, or "".
func misfit(n *api.Node, b *api.Backup, needs []*api.ServiceSpec) string {
	runtimes := []string{b.Runtime}
	for _, svc := range needs {
		runtimes = append(runtimes, svc.Task.GetRuntime())
		if len(spec.StoredImages(svc.Task)) > 0 && spec.MissingPlatform(svc.Task, n) != "" {
			return fmt.Sprintf("%q has no image for its platform", svc.Name)
		}
		for _, text := range svc.Placement.GetConstraints() {
			if c, err := spec.ParseConstraint(text); err != nil || !c.Holds(n) {
				return fmt.Sprintf("it fails the constraint %q of %q", text, svc.Name)
			}
		}
	}
	for _, name := range runtimes {
		if !spec.HasRuntime(n, name) {
			return "it can't use the runtime " + name
		}
	}
	return ""
}
