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
	// The errors' codes and texts differ between the versions of Docker and Podman.
	switch info, failed := r.docker().ContainerInspect(ctx, name); {
	case isNotFound(failed), failed == nil && !info.State.Running && !info.State.Paused:
		err = task.ErrEnded
	case failed == nil && info.State.Paused && cerrdefs.IsConflict(err):
		err = fmt.Errorf("%w: resume it with `docker unpause %s`", task.ErrPaused, name)
	}
	return fmt.Errorf("cannot freeze task %q: %w", id, r.plain(err))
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
