package docker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	"golang.org/x/sync/errgroup"

	"orch/agent/task"
	"orch/internal/bytesize"
	"orch/internal/span"
)

// Inspect returns the state of the task's container.
func (r *Runtime) Inspect(ctx context.Context, id string) (task.Observed, error) {
	info, err := r.docker().ContainerInspect(ctx, containerName(r.cfg.Cluster, id))
	if isNotFound(err) {
		return task.Observed{TaskID: id, Phase: task.Absent}, nil
	}
	if err != nil {
		return task.Observed{}, fmt.Errorf("cannot inspect task %q: %w", id, r.plain(err))
	}
	o := observe(info)
	image, _, err := r.image(ctx, info.Image)
	if err != nil {
		return task.Observed{}, fmt.Errorf("cannot inspect the image of task %q: %w", id, err)
	}
	o.Health = image.health
	o.ImageContent = image.content
	// The task may have failed because its image is for another platform.
	if o.Phase == task.Exited && o.ExitCode != 0 {
		daemon, _ := r.recentTraits(ctx) // without them, the failure is reported with its output
		o.ImagePlatform = image.platform
		o.NodePlatform = daemon.platform
	}
	// The containers of a task with sidecars have the address of their holder.
	if o.Phase == task.Running && info.HostConfig.NetworkMode.IsContainer() {
		holder, err := r.docker().ContainerInspect(ctx, info.HostConfig.NetworkMode.ConnectedContainer())
		if err != nil && !isNotFound(err) {
			return task.Observed{}, fmt.Errorf("cannot inspect the network of task %q: %w", id, r.plain(err))
		}
		if err == nil {
			o.Address = address(holder)
		}
	}
	return o, nil
}

// observe translates the state of a container.
func observe(c container.InspectResponse) task.Observed {
	o := task.Observed{
		RuntimeID: c.ID, ImageID: shortID(c.Image), TaskID: c.Config.Labels[labelTask],
		Version: c.Config.Labels[labelVersion], Error: c.State.Error, Unmounted: unmounted(c),
		StopSignal: c.Config.StopSignal,
	}
	o.StartedAt, _ = time.Parse(time.RFC3339Nano, c.State.StartedAt)
	o.EndedAt, _ = time.Parse(time.RFC3339Nano, c.State.FinishedAt)
	o.EndedAt = span.Later(o.EndedAt, o.StartedAt) // Docker records the start too late if a container ends at once
	switch c.State.Status {
	case container.StateCreated:
		o.Phase = task.Created
		if o.Error != "" { // Docker tried to start it, and could not
			o.Phase, o.ExitCode = task.Exited, c.State.ExitCode
		}
	case container.StateRunning, container.StatePaused, container.StateRestarting:
		o.Phase, o.EndedAt = task.Running, time.Time{}
		o.Address = address(c)
		if c.State.Pid > 0 && c.HostConfig.NetworkMode != "host" {
			o.Namespace = fmt.Sprintf("/proc/%d/ns/net", c.State.Pid)
		}
		o.Processes = task.Processes{PID: c.State.Pid, Cgroup: c.ID, Network: o.Namespace != ""}
	default:
		o.Phase, o.ExitCode = task.Exited, c.State.ExitCode
	}
	if o.Phase == task.Exited && c.State.OOMKilled {
		o.Error = "killed: out of memory"
		if c.HostConfig.Memory > 0 {
			o.Error += " (limit " + bytesize.Format(c.HostConfig.Memory) + ")"
		}
	}
	return o
}

// shortID returns the part of an image's id that Docker displays.
func shortID(id string) string {
	id = strings.TrimPrefix(id, "sha256:")
	return id[:min(12, len(id))]
}

// address returns the container's address on its first network, where the node can
// reach it, or "" if it has none.
func address(c container.InspectResponse) string {
	if c.NetworkSettings == nil {
		return ""
	}
	if c.HostConfig.NetworkMode == "host" {
		return "127.0.0.1"
	}
	if n := c.NetworkSettings.Networks[string(c.HostConfig.NetworkMode)]; n != nil && n.IPAddress != "" {
		return n.IPAddress
	}
	for _, n := range c.NetworkSettings.Networks {
		if n.IPAddress != "" {
			return n.IPAddress
		}
	}
	return ""
}

// List returns the state of all of the cluster's containers.
func (r *Runtime) List(ctx context.Context) ([]task.Observed, error) {
	found, err := r.docker().ContainerList(ctx, container.ListOptions{All: true, Filters: r.clusterFilter(labelTask)})
	if err != nil {
		return nil, fmt.Errorf("cannot list tasks: %w", r.plain(err))
	}
	all := make([]task.Observed, len(found))
	group, ctx := errgroup.WithContext(ctx)
	const maxParallelInspections = 8
	group.SetLimit(maxParallelInspections)
	for i, c := range found {
		group.Go(func() (err error) {
			all[i], err = r.Inspect(ctx, c.Labels[labelTask])
			return err
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	// Some may have been removed after ContainerList.
	return slices.DeleteFunc(all, func(o task.Observed) bool { return o.Phase == task.Absent }), nil
}
