package reconcile

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/span"
)

// reloadWithin is how long a task may take to reload its files and be ready with them.
const reloadWithin = time.Minute

// Reload is how far the tasks of a service have got with the revision that they should have. A new one reaches them in
// batches, by the parallelism and the monitor of the service's update policy; a proven one all at once.
type Reload struct {
	Waits   string    // what it waits for; empty: it is complete
	Failure string    // why the revision is bad, or can't be loaded; may be empty
	Wake    time.Time // when that may change by itself; zero: never

	to   *api.Revision
	next []*api.Task // that reload now
}

// Reloading returns the progress of a service's reload. Tasks on nodes that are down are not waited for.
func Reloading(v state.View, svc *api.Service, now time.Time) Reload {
	to, proven := v.Revision(svc, svc.Version)
	r := Reload{to: to}
	if to == nil {
		return r
	}
	var monitor time.Duration
	if !proven {
		monitor = svc.Spec.Update.GetMonitor().AsDuration()
	}
	tasks := slices.SortedStableFunc(slices.Values(v.TasksOf(svc.Id)), func(a, b *api.Task) int {
		return state.CompareSlots(a.SlotId, b.SlotId)
	})
	var behind []*api.Task
	live := 0
	for _, t := range tasks {
		if t.Version != svc.Version || t.Desired == api.TaskDesired_TASK_DESIRED_STOP {
			continue
		}
		if !state.Live(t) {
			if !proven && t.Status.Revision == to.Id && !t.Status.StateSince.AsTime().Before(svc.UpdatedAt.AsTime()) {
				r.Failure = cmp.Or(r.Failure, api.Failure(t, t.Id+" has ended with its new files"))
			}
			continue
		}
		live++
		switch has := t.Revision.GetId() == to.Id; {
		case v.Node(t.NodeId).GetStatus() == api.NodeDown:
		case !has && (proven || !state.Ready(t)): // it has nothing to lose
			r.next = append(r.next, t)
		case !has:
			behind = append(behind, t)
		case t.Revision.Since != nil && t.Status.GetStartedAt() != nil:
			r.await(t, proven, monitor, now)
		}
	}
	if r.Waits+r.Failure == "" && r.next == nil {
		size, _ := spec.BatchSize(svc.Spec.Update.GetParallelism(), live) // it was validated
		r.next = behind[:min(len(behind), max(size, 1))]
	}
	if r.Waits == "" && len(r.next) > 0 {
		r.Waits = fmt.Sprintf("waiting until %s has reloaded its files", r.next[0].Id)
	}
	return r
}

// await records what a task that was asked to reload still lacks.
func (r *Reload) await(t *api.Task, proven bool, monitor time.Duration, now time.Time) {
	st, deadline := t.Status, t.Revision.Since.AsTime().Add(reloadWithin)
	wait := func(until time.Time, what string) {
		r.Waits = cmp.Or(r.Waits, "waiting until "+t.Id+" "+what)
		r.Wake = span.Earlier(r.Wake, until)
	}
	switch loaded, late := st.Revision == r.to.Id, !now.Before(deadline); {
	case !loaded && late:
		r.Failure = cmp.Or(r.Failure, fmt.Sprintf("%s cannot reload its files: %s",
			t.Id, cmp.Or(st.ReloadError, "its node doesn't answer")))
	case !loaded && st.ReloadError != "":
		wait(deadline, "has reloaded its files: "+st.ReloadError)
	case !loaded:
		wait(deadline, "has reloaded its files")
	case proven:
	case !state.Ready(t) && late:
		r.Failure = cmp.Or(r.Failure, fmt.Sprintf("%s is unhealthy with its new files: %s", t.Id, st.Message))
	case !state.Ready(t):
		wait(deadline, "is ready with its new files: "+st.Message)
	default:
		since := slices.MaxFunc([]time.Time{st.RevisionSince.AsTime(), st.ReadySince.AsTime()}, time.Time.Compare)
		if until := since.Add(monitor); now.Before(until) {
			wait(until, fmt.Sprintf("has been ready for %s with its new files", span.Format(monitor)))
		}
	}
}

// reload asks the next tasks to reload their files.
func (s *service) reload() {
	r := Reloading(s.view, s.svc, s.now)
	for _, t := range r.next {
		to := &api.Revision{Id: r.to.Id, Digests: r.to.Digests, Since: stamp(s.now)}
		s.change(&api.TaskChange{Id: t.Id, Revision: to})
	}
	if !r.Wake.IsZero() {
		s.wakeAt(r.Wake)
	}
}
