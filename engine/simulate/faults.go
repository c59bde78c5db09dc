package simulate

import (
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// This file has the ways in which a test delays tasks or makes them fail.

// broken is how tasks of an image fail.
type broken struct {
	message string
	after   time.Duration // after they were ready; negative: before
	left    int           // tasks still to fail; negative: all
}

// Hold keeps the tasks whose ids begin with prefix from entering the state `before` or a later one. For example,
// Hold("app/web.1", RUNNING) leaves them starting. It is unrelated to api.Task.Hold, which the engine sets.
func (w *World) Hold(prefix string, before api.TaskState) { w.holds[prefix] = before }

// Release ends a Hold.
func (w *World) Release(prefix string) {
	delete(w.holds, prefix)
	w.rouseAll()
}

// isHeld reports whether a Hold keeps a task from entering a state. States are numbered in the order of a task's life,
// and those after STOPPING are its ends.
func (w *World) isHeld(id string, next api.TaskState) bool {
	for prefix, before := range w.holds {
		if before < api.TaskState_TASK_STATE_STOPPING && next > api.TaskState_TASK_STATE_STOPPING {
			continue // a task that is kept from starting can still be stopped
		}
		if strings.HasPrefix(id, prefix) && next >= before {
			return true
		}
	}
	return false
}

// Break makes tasks of an image fail: before they are ready if after is negative, else that long
// after it. n is how many; negative: all.
func (w *World) Break(image, message string, after time.Duration, n int) {
	w.broken[image] = broken{message, after, n}
}

// Mend ends a Break.
func (w *World) Mend(image string) {
	delete(w.broken, image)
	w.rouseAll()
}

// failsAtStart reports whether the next task of the image fails before it is ready.
func (b broken) failsAtStart() bool { return b.left != 0 && b.after < 0 }

// failsLater reports whether the next task of the image fails once it has been ready for b.after.
func (b broken) failsLater() bool { return b.left != 0 && b.after >= 0 }

// failBroken returns the status of a task that fails because its image is broken, and counts the failure.
func (w *World) failBroken(t *api.Task, st *api.TaskStatus, image string) *api.TaskStatus {
	b := w.broken[image]
	b.left-- // a negative count never reaches 0
	w.broken[image] = b
	return w.withState(st, api.TaskState_TASK_STATE_FAILED, w.fate(t).Output+b.message)
}

// HostFault makes a node's host keep tasks from starting, until it is called with an empty message.
func (w *World) HostFault(node, message string) { w.faults[w.nodeID(node)] = message }

// End ends a running task: completed with an empty message, else failed. It reports whether there
// is such a task.
func (w *World) End(task, message string) bool {
	return w.change(task, func(st *api.TaskStatus) *api.TaskStatus {
		if message == "" {
			return w.withState(st, api.TaskState_TASK_STATE_COMPLETE, "exited with code 0")
		}
		return w.withState(st, api.TaskState_TASK_STATE_FAILED, message)
	})
}

// SetReady makes a task healthy or unhealthy. It reports whether there is such a task.
func (w *World) SetReady(task string, ready bool) bool {
	return w.change(task, func(st *api.TaskStatus) *api.TaskStatus {
		if ready {
			return w.withState(st, api.TaskState_TASK_STATE_RUNNING, "")
		}
		return notReady(st, "GET / answered 503")
	})
}

// SetSlow makes the health check of a running task time out, until SetReady. It reports whether there is such a task.
func (w *World) SetSlow(task string) (isRunning bool) {
	w.change(task, func(st *api.TaskStatus) *api.TaskStatus {
		isRunning = st.State == api.TaskState_TASK_STATE_RUNNING
		if !isRunning {
			return st
		}
		st = notReady(st, "health check failed: GET /: no answer in time")
		st.Slow = true
		return st
	})
	return isRunning
}

// change replaces the status that an agent has of a task by the result of f. It returns false if no agent has the task,
// or if it has ended.
func (w *World) change(task string, f func(*api.TaskStatus) *api.TaskStatus) bool {
	for _, a := range w.agents {
		if st := a.local[task]; st != nil && !state.Ended(st.State) {
			a.local[task] = f(st)
			a.writeOnTransition(w, task, st.State, a.local[task].State)
			w.roused[a.node] = true
			return true
		}
	}
	return false
}
