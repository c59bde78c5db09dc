package simulate

import (
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/span"
)

// Fate is how a task behaves. With the zero value it is ready at once and stays so. World.Fate
// gives each task its own, Break applies to images.
type Fate struct {
	Start    time.Duration  // from its start until it is ready
	Never    bool           // it starts, but is never ready
	Sick     *time.Duration // how long after it was ready it becomes unhealthy
	Crash    *time.Duration // how long after it was ready it exits with code 1
	Early    bool           // Crash happens at once, before it is ready
	Output   string         // what it prints when its image is broken; see Break
	Response                // to requests, if the Play has a load for its service
}

func (w *World) fate(t *api.Task) Fate {
	if w.Fate == nil || t == nil {
		return Fate{}
	}
	return w.Fate(t)
}

// Users' tests compare these messages, so they keep their wording when the agent's changes.
const (
	crashed   = "exited with code 1"
	firstGood = "waits for its first good health check"
	sick      = "not ready: its health check fails"
)

// befalls returns the status that a task's fate gives it now (nil: it stays as it is), which
// precedes all other changes; decided is false if the fate has no effect now.
func (f Fate) befalls(w *World, st *api.TaskStatus) (next *api.TaskStatus, decided bool) {
	switch st.State {
	case api.TaskState_TASK_STATE_STARTING:
		switch {
		case f.Crash != nil && f.Early:
			return w.to(st, api.TaskState_TASK_STATE_FAILED, crashed), true
		case f.Never || f.Start > 0 && w.Now.Before(st.StartedAt.AsTime().Add(f.Start)):
			return withMessage(st, firstGood), true
		}
	case api.TaskState_TASK_STATE_RUNNING:
		if f.Crash != nil && !w.Now.Before(st.ReadySince.AsTime().Add(*f.Crash)) {
			return w.to(st, api.TaskState_TASK_STATE_FAILED, crashed), true
		}
		if f.Sick != nil && !w.Now.Before(st.ReadySince.AsTime().Add(*f.Sick)) {
			return withMessage(st, sick), true
		}
	}
	return nil, false
}

// withMessage returns st with another message, or nil if it has it already.
func withMessage(st *api.TaskStatus, message string) *api.TaskStatus {
	if st.Message == message && !st.Ready {
		return nil
	}
	st = proto.CloneOf(st)
	st.Message, st.Ready, st.Slow = message, false, false
	return st
}

// due returns when a task's fate changes its status next, or zero.
func (f Fate) due(st *api.TaskStatus) (at time.Time) {
	switch {
	case st.State == api.TaskState_TASK_STATE_STARTING && f.Start > 0 && !f.Never && st.StartedAt != nil:
		return st.StartedAt.AsTime().Add(f.Start)
	case st.State == api.TaskState_TASK_STATE_RUNNING && st.ReadySince != nil:
		for _, d := range []*time.Duration{f.Crash, f.Sick} {
			if d != nil {
				at = span.Earlier(at, st.ReadySince.AsTime().Add(*d))
			}
		}
	}
	return at
}
