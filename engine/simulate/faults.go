package simulate

import (
	"math"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/state"
)

// This file has the ways in which a test delays tasks or makes them fail.

// breakage is how the tasks of an image fail. With the zero value, none does.
type breakage struct {
	message      string
	beforeReady  bool
	readyFor     time.Duration // until a task fails, unless beforeReady
	failuresLeft int
}

// Hold keeps the tasks whose ids begin with prefix from entering the state `before` or a later one. For example,
// Hold("app/web.1", RUNNING) leaves them starting. It is unrelated to api.Task.Hold, which the engine sets.
func (w *World) Hold(prefix string, before api.TaskState) { w.holds[prefix] = before }

// EndHold ends a Hold.
func (w *World) EndHold(prefix string) {
	delete(w.holds, prefix)
	w.giveAllTurns()
}

// isHeldByTest reports whether a Hold keeps a task from entering a state. States are numbered in the order of a task's
// life, and those after STOPPING are its ends.
func (w *World) isHeldByTest(id string, next api.TaskState) bool {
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
	if n < 0 {
		n = math.MaxInt
	}
	w.brokenImages[image] = breakage{message: message, beforeReady: after < 0, readyFor: after, failuresLeft: n}
}

// Mend ends a Break.
func (w *World) Mend(image string) {
	delete(w.brokenImages, image)
	w.giveAllTurns()
}

// failsAtStart reports whether the next task of the image fails before it is ready.
func (b breakage) failsAtStart() bool { return b.failuresLeft > 0 && b.beforeReady }

// failsLater reports whether the next task of the image fails once it has been ready for b.readyFor.
func (b breakage) failsLater() bool { return b.failuresLeft > 0 && !b.beforeReady }

// failBroken returns the status of a task that fails because its image is broken, and counts the failure.
func (w *World) failBroken(t *api.Task, st *api.TaskStatus, image string) *api.TaskStatus {
	b := w.brokenImages[image]
	b.failuresLeft--
	w.brokenImages[image] = b
	return w.withState(st, api.TaskState_TASK_STATE_FAILED, w.fate(t).Output+b.message)
}

// HostFault makes a node's host keep tasks from starting, until it is called with an empty message.
func (w *World) HostFault(node, message string) { w.hostFaults[w.nodeID(node)] = message }

// EndTask ends a running task: completed with an empty message, else failed. It reports whether there
// is such a task.
func (w *World) EndTask(task, message string) bool {
	return w.changeActual(task, func(st *api.TaskStatus) *api.TaskStatus {
		if message == "" {
			return w.withState(st, api.TaskState_TASK_STATE_COMPLETE, "exited with code 0")
		}
		return w.withState(st, api.TaskState_TASK_STATE_FAILED, message)
	})
}

// SetReady makes a task healthy or unhealthy. It reports whether there is such a task.
func (w *World) SetReady(task string, ready bool) bool {
	return w.changeActual(task, func(st *api.TaskStatus) *api.TaskStatus {
		if ready {
			return w.withState(st, api.TaskState_TASK_STATE_RUNNING, "")
		}
		return w.notReady(st, "GET / answered 503")
	})
}

// SetSlow makes the health check of a running task time out, until SetReady. It reports whether there is such a task.
func (w *World) SetSlow(task string) (isRunning bool) {
	w.changeActual(task, func(st *api.TaskStatus) *api.TaskStatus {
		isRunning = st.State == api.TaskState_TASK_STATE_RUNNING
		if !isRunning {
			return st
		}
		st = w.notReady(st, "health check failed: GET /: no answer in time")
		st.Slow = true
		return st
	})
	return isRunning
}

// changeActual replaces the status that an agent has of a task by the result of f. It returns false if no agent has the
// task, or if it has ended.
func (w *World) changeActual(task string, f func(*api.TaskStatus) *api.TaskStatus) bool {
	for _, a := range w.agents {
		if st := a.actual[task]; st != nil && !state.Ended(st.State) {
			a.actual[task] = f(st)
			a.writeOnTransition(w, task, st.State, a.actual[task].State)
			w.needsTurn[a.nodeID] = true
			return true
		}
	}
	return false
}
