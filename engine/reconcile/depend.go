package reconcile

import (
	"fmt"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// lacks returns why a dependency isn't met, or "" if it is. A first attempt waits for all tasks of
// the other service, a restart for one: one bad replica of a database must not keep its clients
// down.
func (s *service) lacks(d *api.Dependency, first bool) string {
	if s.ready == nil {
		s.ready = map[string]waiting{}
	}
	key := fmt.Sprint(d.Service, d.Condition, first)
	w, known := s.ready[key]
	if !known {
		w.text = s.dependency(d, first)
		s.ready[key] = w
	}
	return w.text
}

func (s *service) dependency(d *api.Dependency, first bool) string {
	other := s.view.Service(spec.ServiceID(s.svc.Stack, d.Service))
	switch {
	case other == nil || other.Removed:
		return "it doesn't exist"
	case other.Stack != s.svc.Stack && s.view.Stack(other.Stack).GetStopped():
		return fmt.Sprintf("stack %q is stopped", other.Stack)
	case other.Spec.Mode == api.ModeJob:
		return jobLacks(other, d.Condition)
	}
	want := int(other.Spec.Replicas)
	if other.Spec.Mode == api.ModeGlobal {
		want = s.view.Declared(other.Id)
	}
	if !first {
		want = min(want, 1)
	}
	have, why := 0, ""
	for t := range s.view.EachTaskOf(other.Id) {
		if have >= want {
			break
		}
		if !state.Wanted(t) {
			continue
		}
		started := t.Status.GetState() >= api.TaskState_TASK_STATE_STARTING
		if d.Condition == api.ConditionStarted && started || s.serving(t) {
			have++
		} else if why == "" {
			why = d.Service + strings.TrimPrefix(t.SlotId, other.Id) + " " + reason(t)
		}
	}
	switch nodes, _ := s.view.Size(); {
	case other.Spec.Mode == api.ModeGlobal && want == 0 && first && nodes > 0:
		return "it has no task yet"
	case have >= want:
		return ""
	case why == "":
		why = "it has no task yet"
	}
	if want > 1 {
		return fmt.Sprintf("%d of %d are, %s", have, want, why)
	}
	return why
}

func jobLacks(job *api.Service, condition string) string {
	r := state.DeclaredRun(job)
	switch {
	case r == nil || r.Version != job.Version:
		return "it hasn't run yet"
	case r.Outcome == api.OutcomeSucceeded || condition == api.ConditionStarted:
		return ""
	case r.Outcome == api.OutcomeFailed:
		return "it failed"
	case r.Outcome == api.OutcomeCancelled:
		return "it was cancelled"
	}
	return "it is running"
}

// reason returns the state of a task in a few words. The reason of its wait is shown at the task
// itself, not at all that depend on it.
func reason(t *api.Task) string {
	switch {
	case t.Wait != nil && t.Failures > 0:
		return "failed"
	case t.Wait != nil:
		return "waits"
	}
	switch t.Status.GetState() {
	case api.TaskState_TASK_STATE_PENDING, api.TaskState_TASK_STATE_ASSIGNED:
		return "is being placed"
	case api.TaskState_TASK_STATE_PREPARING:
		return "is being prepared"
	case api.TaskState_TASK_STATE_STARTING:
		return "is starting"
	}
	return "isn't ready"
}

// Dependencies returns what a service depends on, and what is missing for its first tasks to start.
func Dependencies(v state.View, svc *api.Service, now time.Time) []*api.DependencyStatus {
	s := newService(v, svc, state.Everywhere, now)
	var all []*api.DependencyStatus
	for _, d := range svc.Spec.DependsOn {
		all = append(all, &api.DependencyStatus{
			Service: d.Service, Condition: d.Condition, Missing: s.lacks(d, true),
		})
	}
	return all
}
