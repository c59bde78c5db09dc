package task

import "orch/engine/api"

// Action is the next thing to do with a task.
type Action int

// The actions, each with its meaning.
const (
	Rest    Action = iota // do nothing until something changes
	Prepare               // pull the image, create networks, volumes and files
	Start                 // start the task
	Watch                 // check the health of the running task, wait for its end
	Stop                  // stop the task
	Finish                // report the result of the ended task
	Remove                // delete the ended task from the runtime
	Forget                // drop the task, which the runtime no longer has
)

// Knowledge is the input of Next.
type Knowledge struct {
	Desired  api.TaskDesired
	State    api.TaskState // as last reported
	Removed  bool          // the engine has removed the task
	Prepared bool          // Prepare has succeeded since the agent started
	Hold     bool          // the task may be prepared, but not started yet
	Drained  bool          // no requests are in flight: the task may stop if it has to
	TimedOut bool          // the timeout of its job passed before it exited
	Phase    Phase         // as observed by the runtime
}

// Next is the task's state machine: it returns the action for k. States only
// advance, so a task that has run never starts again; if it disappears, it has ended.
func Next(k Knowledge) Action {
	running := k.Phase == Running
	switch {
	case k.Removed && running:
		return Stop
	case k.Removed && k.Phase != Absent:
		return Remove
	case k.Removed:
		return Forget
	case ended(k.State) && running:
		return Stop // the engine has given it up, as while its node was cut off
	case ended(k.State):
		return Rest
	case k.TimedOut && running:
		return Stop
	case k.Desired == api.TaskDesired_TASK_DESIRED_STOP && running && !k.Drained:
		return Watch // it still serves requests in flight
	case k.Desired == api.TaskDesired_TASK_DESIRED_STOP && running:
		return Stop
	case k.Desired == api.TaskDesired_TASK_DESIRED_STOP, k.TimedOut, k.Phase == Exited:
		return Finish
	case running:
		return Watch
	case k.State >= api.TaskState_TASK_STATE_STARTING:
		return Finish // it ran and has disappeared
	case !k.Prepared:
		return Prepare
	case k.Hold:
		return Rest
	}
	return Start
}

func ended(s api.TaskState) bool { return s >= api.TaskState_TASK_STATE_COMPLETE }

// End returns the final state of an ended task and the message that explains it.
func End(k Knowledge, o Observed) (api.TaskState, string) {
	switch {
	case k.Desired == api.TaskDesired_TASK_DESIRED_STOP:
		return api.TaskState_TASK_STATE_STOPPED, ""
	case k.TimedOut:
		return api.TaskState_TASK_STATE_FAILED, "its node stopped it at the job's timeout"
	case o.Phase == Absent:
		return api.TaskState_TASK_STATE_FAILED, "it disappeared: something other than orch removed it"
	case o.Phase == Created:
		return api.TaskState_TASK_STATE_FAILED, "it never ran: something other than orch re-created it"
	case o.Error != "":
		return api.TaskState_TASK_STATE_FAILED, o.Error
	case o.ExitCode == 0:
		return api.TaskState_TASK_STATE_COMPLETE, "exited with code 0"
	case o.ExitCode < 0:
		return api.TaskState_TASK_STATE_FAILED, "ended with an unknown exit code"
	}
	return api.TaskState_TASK_STATE_FAILED, exited(o.ExitCode)
}
