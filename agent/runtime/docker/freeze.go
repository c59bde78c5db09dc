package docker

import (
	"context"
	"fmt"
	"time"

	cerrdefs "github.com/containerd/errdefs"

	"orch/agent/task"
)

// pauseTimeout is how long Freeze waits for Docker's response. It is long because Docker carries out a request whose
// client has left: after a hang, that could follow the request to thaw the container.
const pauseTimeout = time.Hour

// Freeze pauses the task's container, which includes the commands that run in it.
func (r *Runtime) Freeze(ctx context.Context, id string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pauseTimeout)
	defer cancel()
	name := containerName(r.cfg.Cluster, id)
	err := r.docker().ContainerPause(ctx, name)
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot freeze task %q: %w", id, r.plain(r.explainPause(ctx, name, err)))
}

// explainPause returns why a container couldn't be paused. It goes by the container's state, because the codes and
// texts of the errors differ between the versions of Docker and Podman.
func (r *Runtime) explainPause(ctx context.Context, name string, pauseErr error) error {
	info, err := r.docker().ContainerInspect(ctx, name)
	if isNotFound(err) {
		return task.ErrEnded
	}
	if err != nil {
		return pauseErr
	}
	if !info.State.Running && !info.State.Paused {
		return task.ErrEnded
	}
	if info.State.Paused && cerrdefs.IsConflict(pauseErr) { // it was paused before this request
		return fmt.Errorf("%w: resume it with `docker unpause %s`", task.ErrPaused, name)
	}
	return pauseErr
}

// Thaw unpauses the task's container.
func (r *Runtime) Thaw(ctx context.Context, id string) (wasFrozen bool, err error) {
	name := containerName(r.cfg.Cluster, id)
	if err = r.docker().ContainerUnpause(ctx, name); err == nil {
		return true, nil
	}
	// The error doesn't matter if the container is gone, or wasn't paused.
	info, inspectErr := r.docker().ContainerInspect(ctx, name)
	if isNotFound(inspectErr) {
		return false, nil
	}
	if inspectErr == nil && !info.State.Paused {
		return false, nil
	}
	return false, fmt.Errorf("cannot thaw task %q: %w", id, r.plain(err))
}
