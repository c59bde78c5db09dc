package reconcile

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
	"orch/internal/span"
)

// Secrets and configs with on_change are reloaded by running tasks. A revision is the hash of those files, and is
// proven once a release has succeeded with it. The engine asks a task to reload by setting Task.revision, and the agent
// reports in TaskStatus.revision what the task really has. Package status calls Reloading too, to judge the release.

// reloadTimeout is how long a task may take to reload its files and be ready with them.
const reloadTimeout = time.Minute

// Reload is how far the tasks of a service have got with the revision that they should have. A new one reaches them in
// batches, by the parallelism and the monitor of the service's update policy; a proven one all at once.
type Reload struct {
	Waits   string    // what it waits for; empty: it is complete
	Failure string    // why the revision is bad, or can't be loaded; may be empty
	Wake    time.Time // when that may change by itself; zero: never

	target   *api.Revision
	isProven bool          // the target is known to work
	monitor  time.Duration // how long a task has to stay ready with a target that isn't proven
	next     []*api.Task   // the tasks to ask now
}

// Reloading returns the progress of a service's reload. Tasks on absent nodes are not waited for, unless they are of a
// database with a new password: once a release has succeeded, clients count on that to be accepted.
func Reloading(v state.View, svc *api.Service, now time.Time) Reload {
	target, isProven := v.Revision(svc, svc.Version)
	if target == nil {
		return Reload{}
	}
	r := Reload{target: target, isProven: isProven, monitor: svc.Spec.Update.GetMonitor().AsDuration()}
	if extended := withOtherPasswords(v, svc, target); extended != nil {
		r.target = extended
		r.Wake = now.Add(otherPasswordsInterval)
	}
	tasks := slices.SortedStableFunc(slices.Values(v.TasksOf(svc.Id)), func(a, b *api.Task) int {
		return state.CompareSlots(a.SlotId, b.SlotId)
	})
	need := needOfReload(v, svc, tasks)
	awaitsAbsent := !isProven && AcceptsOtherPasswords(svc.Spec.Task)
	var queued []*api.Task // they wait for their batch
	live := 0
	for _, t := range tasks {
		if t.Version != svc.Version || t.Desired == api.TaskDesired_TASK_DESIRED_STOP {
			continue
		}
		if !state.Live(t) {
			r.checkEnded(t, svc)
			continue
		}
		live++
		if t.NodeId != "" && !awaitsAbsent && presence.Check(v, t.NodeId, need) != nil {
			continue
		}
		switch {
		case t.Revision.GetId() == r.target.Id:
			r.checkProgress(t, v.Node(t.NodeId), now)
		// Batches protect serving tasks from bad files. Neither proven files nor a task that isn't ready need that.
		case isProven || !state.Ready(t):
			r.next = append(r.next, t)
		default:
			queued = append(queued, t)
		}
	}
	if r.isBatchDone() {
		size, _ := spec.BatchSize(svc.Spec.Update.GetParallelism(), live) // it was validated
		r.next = queued[:min(len(queued), max(size, 1))]
	}
	if len(r.next) > 0 && !isProven {
		client := spec.Revised(svc.Spec.Task, target)
		if why := whyPasswordIsEarly(v, passwordServers(v, svc.Stack), client); why != nil {
			r.next = nil
			r.Waits = phrase.Text(why)
			r.Wake = span.Earlier(r.Wake, now.Add(passwordWaitInterval))
		}
	}
	if r.Waits == "" && len(r.next) > 0 {
		r.Waits = fmt.Sprintf("waiting until %s has reloaded its files", r.next[0].Id)
	}
	return r
}

// needOfReload returns what a node needs to take part in a reload. If no node can use the runtime, those that are up
// have to try, or the files would count as proven although no task has loaded them.
func needOfReload(v state.View, svc *api.Service, tasks []*api.Task) presence.Need {
	need := presence.Need{Runtime: svc.Spec.Task.GetRuntime()}
	for _, t := range tasks {
		if state.Wanted(t) && t.Version == svc.Version && presence.Check(v, t.NodeId, need) == nil {
			return need
		}
	}
	return presence.Need{}
}

// isBatchDone reports whether all tasks that were asked so far have reloaded successfully, and none is about to be.
func (r *Reload) isBatchDone() bool { return r.Waits == "" && r.Failure == "" && len(r.next) == 0 }

// checkEnded blames a new revision for a task that has ended with it since the service was last changed.
func (r *Reload) checkEnded(t *api.Task, svc *api.Service) {
	if r.isProven || t.Status.Revision != r.target.Id {
		return
	}
	if !t.Status.StateSince.AsTime().Before(svc.UpdatedAt.AsTime()) {
		r.fail(api.Failure(t, t.Id+" has ended with its new files"))
	}
}

// checkProgress records what a task that should have the target still lacks. It has to load the files, and unless they
// are proven, be ready with them and stay so.
func (r *Reload) checkProgress(t *api.Task, node *api.Node, now time.Time) {
	status := t.Status
	if t.Revision.Since == nil || status.GetStartedAt() == nil {
		return // it was created with these files (no Since), or gets them when it starts
	}
	// The time in which its node was down doesn't count.
	deadline := span.Later(t.Revision.Since.AsTime(), node.GetStatusSince().AsTime()).Add(reloadTimeout)
	isOverdue := !now.Before(deadline)
	if status.Revision != r.target.Id {
		switch {
		case isOverdue:
			why := cmp.Or(status.ReloadError, "its node doesn't answer")
			r.fail(fmt.Sprintf("%s cannot reload its files: %s", t.Id, why))
		case status.ReloadError != "":
			r.wait(t, "has reloaded its files: "+status.ReloadError, deadline)
		default:
			r.wait(t, "has reloaded its files", deadline)
		}
		return
	}
	if r.isProven {
		return
	}
	if !state.Ready(t) {
		if isOverdue {
			r.fail(fmt.Sprintf("%s is unhealthy with its new files: %s", t.Id, status.Message))
		} else {
			r.wait(t, "is ready with its new files: "+status.Message, deadline)
		}
		return
	}
	since := span.Later(status.RevisionSince.AsTime(), status.ReadySince.AsTime())
	if until := since.Add(r.monitor); now.Before(until) {
		r.wait(t, fmt.Sprintf("has been ready for %s with its new files", span.Format(r.monitor)), until)
	}
}

// fail records a failure, if it is the first.
func (r *Reload) fail(why string) {
	if r.Failure == "" {
		r.Failure = why
	}
}

// wait records what a task is waited for, if it is the first, and when to look at it again.
func (r *Reload) wait(t *api.Task, what string, until time.Time) {
	if r.Waits == "" {
		r.Waits = "waiting until " + t.Id + " " + what
	}
	r.Wake = span.Earlier(r.Wake, until)
}

// reload asks the next tasks to reload their files.
func (s *service) reload() {
	r := Reloading(s.view, s.svc, s.now)
	for _, t := range r.next {
		to := &api.Revision{Id: r.target.Id, Digests: r.target.Digests, Since: stamp(s.now)}
		s.change(&api.TaskChange{Id: t.Id, Revision: to})
	}
	s.wakeAt(r.Wake)
}
