package worker

import (
	"context"
	"errors"

	"orch/agent/task"
)

// HasEnded reports whether a task, or the task of a sidecar's run, has its final status. From then on, only its log
// is read from the runtime.
func (w *Worker) HasEnded(id string) bool { return w.endedActor(id) != nil }

func (w *Worker) endedActor(id string) *actor {
	w.mu.Lock()
	a := w.actors[task.MainID(id)]
	w.mu.Unlock()
	if a == nil || a.runtime == nil || !a.hasEnded() {
		return nil
	}
	return a
}

// HoldLog keeps the log of an ended task or its sidecar readable for as long as the task is assigned, so that the
// caller may remove it from its runtime.
func (w *Worker) HoldLog(ctx context.Context, id string) error {
	a := w.endedActor(id)
	if a == nil {
		return errors.New("it is no longer an ended task of this node")
	}
	if !a.hasLog(id) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, archiveTimeout)
	defer cancel()
	t := a.logged
	t.ID = id
	if err := w.Archive.Hold(ctx, t, a.runtime); !errors.Is(err, errors.ErrUnsupported) {
		return err
	}
	return nil
}

// hasLog reports whether the runtime keeps the output of the actor's task, or of a run of its sidecar.
func (a *actor) hasLog(id string) bool {
	spec := a.t.Spec
	for _, s := range spec.GetSidecars() {
		if task.WithoutRun(id) == task.SidecarID(a.t.ID, s.Name, 1) {
			spec = s.Task
		}
	}
	return !task.IsHolder(id) && !a.t.Console && spec.GetLog().GetDriver() != "none"
}
