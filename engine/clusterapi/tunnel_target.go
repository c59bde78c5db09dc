package clusterapi

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// runningTask returns the running task that target names: a task, a slot, or a service, of which it returns the first
// slot's task that serves. Operators also need to get into tasks that aren't ready: one of those is better than none.
func runningTask(v state.View, target string) (*api.Task, error) {
	if err := checkAwake(v, target); err != nil {
		return nil, err
	}
	all, err := tasksNamed(v, target)
	if err != nil {
		return nil, err
	}
	if running := filter(all, isProgramRunning); len(running) > 0 {
		return slices.MinFunc(running, compareTasks), nil
	}

	// Nothing runs. Say why.
	service := target
	if slot := v.Slot(target); slot != nil {
		service = slot.ServiceId
	}
	if err := draft.CheckStarted(v, service); err != nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, err)
	}
	if svc := v.Service(service); state.IsPinned(svc) && state.Replicas(svc) == 0 {
		return nil, blocked("service %s is pinned at 0 tasks: `orch service scale %[1]s --auto` unpins it", service)
	}
	return nil, connect.NewError(connect.CodeFailedPrecondition, notRunning(target, all))
}

// tasksNamed returns the task with an id, or all tasks of the slot or the service with that id.
func tasksNamed(v state.View, id string) ([]*api.Task, error) {
	if strings.Contains(id, "#") {
		t := v.Task(id)
		if t == nil {
			return nil, notFound(v, "task", id)
		}
		return []*api.Task{t}, nil
	}
	if slot := v.Slot(id); slot != nil {
		return filter(v.TasksOf(slot.ServiceId), func(t *api.Task) bool { return t.SlotId == slot.Id }), nil
	}
	if v.Service(id) == nil {
		return nil, notFound(v, "service", id)
	}
	return v.TasksOf(id), nil
}

// isProgramRunning reports whether a task's program runs, healthy or not: one that is starting may have to be examined.
func isProgramRunning(t *api.Task) bool {
	s := t.Status.GetState()
	return s == api.TaskState_TASK_STATE_STARTING || s == api.TaskState_TASK_STATE_RUNNING
}

// compareTasks orders running tasks: first those that serve, then by slot, then the newest.
func compareTasks(a, b *api.Task) int {
	rank := func(t *api.Task) int {
		switch {
		case t.Unreachable:
			return 3 // its node probably can't join a tunnel
		case state.Serving(t):
			return 0
		case state.Wanted(t):
			return 1 // it isn't ready
		}
		return 2 // it is being stopped
	}
	return cmp.Or(
		cmp.Compare(rank(a), rank(b)), state.CompareSlots(a.SlotId, b.SlotId), cmp.Compare(b.Attempt, a.Attempt))
}

// notRunning returns the error for a target without a running task. It describes the task with the highest attempt.
func notRunning(target string, all []*api.Task) error {
	var newest *api.Task
	for _, t := range all {
		if newest == nil || t.Attempt > newest.Attempt {
			newest = t
		}
	}
	if newest == nil {
		return fmt.Errorf("%s has no tasks: `orch ps --all` lists them", target)
	}
	newest = phrase.Worded(newest)
	why := cmp.Or(api.Failure(newest), newest.Wait.GetReason())
	text := fmt.Sprintf("%s is not running: %s is %s", target, newest.Id, api.StateName(newest.Status.GetState()))
	if newest.Id == target {
		text = fmt.Sprintf("%s is not running: it is %s", target, api.StateName(newest.Status.GetState()))
	}
	if why != "" {
		text += ": " + why
	}
	return errors.New(text)
}
