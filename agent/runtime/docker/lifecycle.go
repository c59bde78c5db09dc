package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"orch/agent/task"
	"orch/internal/wake"
)

// Wait returns the state of a task once it isn't running. It survives lost connections and restarts of the daemon:
// it retries until ctx ends.
func (r *Runtime) Wait(ctx context.Context, id string) (task.Observed, error) {
	const minPause, maxPause = 100 * time.Millisecond, 2 * time.Second
	pause := minPause
	for {
		o, err := r.Inspect(ctx, id)
		if err == nil && o.Phase != task.Running {
			return o, nil
		}
		if err == nil {
			done, failed := r.docker().ContainerWait(ctx, o.RuntimeID, container.WaitConditionNotRunning)
			select {
			case <-done:
				pause = minPause
				continue
			case err = <-failed:
			}
		}
		if ctx.Err() != nil {
			return task.Observed{}, ctx.Err()
		}
		r.log.Debug("waiting for a task was interrupted", "task", id, "error", err)
		r.interrupted.Set()
		if !wake.Sleep(ctx, pause) {
			return task.Observed{}, ctx.Err()
		}
		pause = min(2*pause, maxPause)
	}
}

// Stop makes Docker send the container's stop signal and, after the grace period
// (rounded up to whole seconds), SIGKILL.
func (r *Runtime) Stop(ctx context.Context, t *task.Task) error {
	grace := seconds(task.StopGrace(t.Spec))
	err := r.docker().ContainerStop(ctx, containerName(r.cfg.Cluster, t.ID), container.StopOptions{Timeout: &grace})
	if err != nil && !isNotFound(err) {
		return fmt.Errorf("cannot stop task %q: %w", t.ID, r.plain(err))
	}
	return nil
}

// Signal sends a signal to the container's first process.
func (r *Runtime) Signal(ctx context.Context, id, signal string) error {
	if err := r.docker().ContainerKill(ctx, containerName(r.cfg.Cluster, id), signal); err != nil {
		return fmt.Errorf("cannot send %s to task %q: %w", signal, id, r.plain(err))
	}
	return nil
}

// Remove deletes the container with its anonymous volumes, and the task's files.
func (r *Runtime) Remove(ctx context.Context, id string) error {
	name := containerName(r.cfg.Cluster, id)
	err := r.docker().ContainerRemove(ctx, name, container.RemoveOptions{Force: true, RemoveVolumes: true})
	if cerrdefs.IsConflict(err) && strings.Contains(err.Error(), "already in progress") {
		gone, failed := r.docker().ContainerWait(ctx, name, container.WaitConditionRemoved)
		select {
		case <-gone:
			err = nil
		case err = <-failed:
		}
	}
	if err != nil && !isNotFound(err) {
		return fmt.Errorf("cannot remove task %q: %w", id, r.plain(err))
	}
	// An agent that was killed during handOver has left its temporary container behind.
	if r.files.Has(id) && r.mayHaveHandedOver() {
		if err := r.removeContainer(ctx, handoverName(r.cfg.Cluster, id)); err != nil {
			return fmt.Errorf("cannot remove task %q: %w", id, r.plain(err))
		}
	}
	return r.removeFiles(ctx, id)
}

var errNotRunning = errors.New("it is not running")
