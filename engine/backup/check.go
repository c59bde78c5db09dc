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

// A check (api.RunVerify) restores a backup to a scratch volume, and may run a job of the playbook on it. The check of
// a repository is something else, and is in repository_check.go.

// scheduleCheck starts a check of a track's newest backup if one is due.
func (p *pass) scheduleCheck(t *track) {
	every := t.spec.GetVerifyEvery().AsDuration()
	if every == 0 || len(t.unexpired) == 0 || t.openRun(api.RunVerify) != nil {
		return
	}
	retry := t.retryAt(p.v, t.lastRun(api.RunVerify), every)
	if p.reachedOrWake(span.Later(t.checkDue(), retry)) {
		p.startCheck(t)
	}
}

// startCheck starts a scheduled check of a track's newest backup, unless no node can run it. The check then stays due,
// and overdueCheckProblem reports the obstacle.
func (p *pass) startCheck(t *track) {
	if run, obstacle := t.newCheck(p.v, t.newest(), nil, p.now); obstacle == nil {
		p.startScheduled(t.subject, run)
	}
}

// checkDue returns when the next check of a track with backups is due; zero: at once.
func (t *track) checkDue() time.Time {
	last, every := lastChecked(t.unexpired), t.spec.GetVerifyEvery().AsDuration()
	if last == nil {
		return time.Time{}
	}
	if isRefuted(last) && last != t.newest() { // the alarm shouldn't last for a week if a newer backup is good
		every = min(every, maxRetryPause)
	}
	return last.Check.At.AsTime().Add(every)
}

// newCheck returns a queued run that checks a backup, or why no check can run. node is the one that an operator has
// named. If it is nil, nodeForCheck chooses.
func (t *track) newCheck(v state.View, b *api.Backup, node *api.Node, now time.Time) (*api.BackupRun, *obstacle) {
	// An operator may also check a backup whose copy is gone, or whose volume is no longer declared.
	declaration := cmp.Or(t.spec, declaredBackup(t.release, t.id), b.Spec)
	run := newRun(v, t.subject, api.RunVerify, b.Target, t.copy, declaration, now)
	run.Backup = b
	if t.isCluster() {
		return run, nil // the leader does the work
	}
	services := t.servicesOfCheck(b, declaration)
	if node == nil {
		node = t.nodeForCheck(v, b, services, t.previousRun(run))
	}
	// A queued run only has its node's name; start adds the id. If there is no node, the obstacle names the one that
	// had the volume.
	run.NodeName = cmp.Or(node.GetName(), t.row.GetNodeName(), b.NodeName)
	if o := nodeObstacle(node, run.NodeName); o != nil {
		return nil, o
	}
	if why := whyUnsuitable(node, b, services); why != "" {
		return nil, &obstacle{why: phrase.NoNodeForCheck(run.NodeName, why)}
	}
	return run, nil
}

// servicesOfCheck returns the services whose tasks a check runs: the playbook's job, and the one that loads a dump.
func (t *track) servicesOfCheck(b *api.Backup, declaration *api.BackupSpec) []*api.ServiceSpec {
	return filter(t.release.GetSpec().GetServices(), func(svc *api.ServiceSpec) bool {
		loadsDump := isDump(b) && svc.Name == b.Spec.Service
		return loadsDump || svc.Name == declaration.GetVerify()
	})
}

// nodeForCheck chooses the node for a check. It avoids the volume's own node, because only a check elsewhere shows that
// the backup is of use once that node is lost. Among the nodes that fit, the order of preference is:
//
//  1. another node without runs
//  2. another node that has runs
//  3. the volume's own node
//  4. another node on which the last check failed without refuting its backup, so that the node may be at fault
//
// If none fits, it returns the volume's own node, which is nil if it was removed. lastCheck may be nil.
func (t *track) nodeForCheck(
	v state.View, b *api.Backup, services []*api.ServiceSpec, lastCheck *api.BackupRun,
) *api.Node {
	own := v.NodeNamed(cmp.Or(t.row.GetNodeName(), b.NodeName)) // the copy may have moved since b, or be gone
	fits := func(n *api.Node) bool { return canRunRestic(n) && whyUnsuitable(n, b, services) == "" }
	var busy *api.Node   // the first one that fits, but has other runs
	var failed *api.Node // it fits, but the last check couldn't run there
	for id := range v.NodesByLoad() {
		n := v.Node(id)
		if n == own || !fits(n) || n.Availability != api.NodeActive {
			continue
		}
		// A check that has refuted its backup has failed because of the data, so its node isn't suspected.
		if hasFailed(lastCheck) && !lastCheck.Work.GetRefuted() && lastCheck.NodeId == id {
			failed = n
			continue
		}
		if len(v.BackupRunsAt(id)) == 0 {
			return n
		}
		if busy == nil {
			busy = n
		}
	}
	if busy != nil {
		return busy
	}
	if failed != nil && !fits(own) {
		return failed
	}
	return own
}

// whyUnsuitable returns why a node can't hold a backup's data or run the tasks of its check, or "".
func whyUnsuitable(n *api.Node, b *api.Backup, services []*api.ServiceSpec) string {
	runtimes := []string{b.Runtime}
	for _, svc := range services {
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
