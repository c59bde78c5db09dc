package web

import (
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/verdict"
)

// The badges of stacks, services and tasks. All views use these, so that a state looks the same everywhere.

func verdictBadge(v verdict.Verdict) badge {
	entry := v.Entry()
	return badge{entry.Badge, tone(entry.Tone)}
}

func stackBadge(st *api.StackStatus) badge { return verdictBadge(verdict.OfStack(st)) }

func serviceBadge(st *api.StackStatus, svc *api.ServiceStatus) badge {
	text, t := verdict.ServiceBadge(st, svc)
	return badge{text, tone(t)}
}

func taskBadge(t *api.Task) badge {
	switch {
	case t.Desired == api.TaskDesired_TASK_DESIRED_STOP:
		return badge{"stopping", idle}
	case t.Unreachable:
		return badge{"unreachable", bad}
	case state.Ready(t):
		return badge{"ready", good}
	case t.Status.GetReadySince() != nil: // it has been ready, so it is past its start
		return badge{"not ready", warn}
	case t.Failures > 0:
		return badge{"failing", bad}
	case t.NodeId == "":
		return badge{"waiting", warn}
	}
	return badge{"starting", busy}
}

// attemptBadge is like taskBadge, but also knows tasks that have ended, and those of jobs.
func attemptBadge(t *api.Task) badge {
	isActiveJob := t.Run > 0 && state.Wanted(t) && !t.Unreachable // only the tasks of jobs belong to a run
	switch s := t.Status.GetState(); {
	case s == api.TaskState_TASK_STATE_COMPLETE:
		return badge{"completed", good}
	case t.Status.GetIgnoredStopSignal():
		return badge{"killed", warn}
	case s == api.TaskState_TASK_STATE_STOPPED:
		return badge{"stopped", idle}
	case state.Ended(s):
		return badge{api.StateName(s), bad}
	case s == api.TaskState_TASK_STATE_RUNNING && isActiveJob:
		return badge{"running", busy}
	}
	return taskBadge(t)
}
