package docker

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"golang.org/x/sync/errgroup"

	"orch/agent/task"
	"orch/internal/bytesize"
	"orch/internal/span"
	"orch/internal/wake"
)

// Start creates and starts the task's container, usually with three calls to Docker.
// A container that exists is started unless it has been before.
func (r *Runtime) Start(ctx context.Context, t *task.Task) (task.Observed, error) {
	o, err := r.start(ctx, t)
	return o, r.startError(ctx, err)
}

// startError marks an error, which may be nil, as the host's fault if Docker was too slow or is shutting down.
func (r *Runtime) startError(ctx context.Context, err error) error {
	if err != nil && ownTimeout.MatchString(err.Error()) {
		err = task.OfHost(err)
	}
	return r.orShutdown(ctx, err)
}

// ownTimeout matches what Docker says when containerd, a shim, runc or systemd is too slow for it.
var ownTimeout = regexp.MustCompile(`(?i)context deadline exceeded|time(d )?out waiting|i/o timeout`)

func (r *Runtime) start(ctx context.Context, t *task.Task) (task.Observed, error) {
	unlock, err := r.busy.Lock(ctx, "task "+t.ID)
	if err != nil {
		return task.Observed{}, err
	}
	defer unlock()
	defer r.use(t.Stacks())()
	unlockWritten, err := r.lockWritten(ctx, t)
	if err != nil {
		return task.Observed{}, err
	}
	defer unlockWritten()
	id, err := r.create(ctx, t)
	if err != nil {
		return task.Observed{}, fmt.Errorf("cannot create task %q: %w", t.ID, r.plain(err))
	}
	if id == containerName(r.cfg.Cluster, t.ID) { // an earlier Start created it
		if o, err := r.Inspect(ctx, t.ID); err != nil || o.Phase != task.Created {
			return o, err // an ended task is never restarted
		}
	}
	err = r.docker().ContainerStart(ctx, id, container.StartOptions{})
	if absent(err) {
		// A cached network has been removed.
		r.forgetNetworks()
		if _, err := r.ensureNetworks(ctx, t); err != nil {
			return task.Observed{}, fmt.Errorf("cannot start task %q: %w", t.ID, err)
		}
		err = r.docker().ContainerStart(ctx, id, container.StartOptions{})
	}
	if err != nil {
		err = networkError(r.plain(err))
		return task.Observed{}, fmt.Errorf("cannot start task %q: %w", t.ID, r.explainPorts(ctx, t, err))
	}
	o, err := r.Inspect(ctx, t.ID)
	return r.executed(ctx, o), err
}

// create returns the id of the task's new container, or the container's name if it
// exists already.
func (r *Runtime) create(ctx context.Context, t *task.Task) (string, error) {
	if err := r.negotiate(ctx); err != nil {
		return "", err
	}
	named, err := r.withImageName(ctx, t)
	if err != nil {
		return "", err
	}
	id, err := r.tryCreate(ctx, named)
	if err != nil && absent(err) {
		// A cached image or network has been removed.
		r.forgetNetworks()
		if err := r.restoreImage(ctx, t); err != nil {
			return "", err
		}
		id, err = r.tryCreate(ctx, named)
	}
	return id, err
}

// tryCreate is create without the retry for stale caches.
func (r *Runtime) tryCreate(ctx context.Context, t *task.Task) (string, error) {
	networks, err := r.ensureNetworks(ctx, t)
	if err != nil {
		return "", err
	}
	volumes := map[string]string{}
	if len(t.Volumes) > 0 {
		if volumes, err = r.ensureVolumes(ctx, t); err != nil {
			return "", err
		}
		if err := r.excludeBorrowers(ctx, t, volumes); err != nil {
			return "", err
		}
	}
	full, ownAddress := withHosts(r.withResolver(t))
	files, err := r.writeFiles(full)
	if err != nil {
		return "", err
	}
	is, err := r.traits(ctx, 2*traitsMaxAge) // Facts keeps them fresh
	if err != nil {
		return "", err
	}
	q, err := r.build(full, networks, volumes)
	if err = errors.Join(err, addFiles(q, full, files, is)); err != nil {
		return "", err
	}
	if is.selinux && task.IsScratch(t.ID) {
		labelScratch(q)
	}
	if err := r.checkImage(ctx, t); err != nil { // the name may have a new meaning since the task was prepared
		return "", err
	}
	if err := r.checkKept(ctx, t, q.host); err != nil {
		return "", err
	}
	made, err := r.docker().ContainerCreate(ctx, q.config, q.host, q.net, nil, q.name)
	id := made.ID
	taken := cerrdefs.IsConflict(err) || is.podman && cerrdefs.IsInternal(err)
	if taken && strings.Contains(err.Error(), "already in use") {
		id = q.name // the container exists already
	} else if err != nil {
		return "", explainMount(explainRemoved(err), r.files.Of(t.ID), is)
	}
	for _, n := range q.more {
		err := r.docker().NetworkConnect(ctx, n.name, id, r.endpoint(t, n))
		if err != nil && !connected(err) {
			return "", err
		}
	}
	if ownAddress != "" {
		if err := r.writeHosts(ctx, id, files[len(files)-1], ownAddress); err != nil {
			return "", err
		}
	}
	if err := r.setOwners(ctx, t, id, volumes, is); err != nil {
		return "", err
	}
	if err := r.giveHolder(ctx, t, id); err != nil {
		return "", err
	}
	return id, r.giveFiles(ctx, t, id, files, is)
}

// connected reports whether err is Docker's refusal to connect a container to a network that it is on already.
func connected(err error) bool {
	text := err.Error()
	return strings.Contains(text, "already exists in network") || strings.Contains(text, "already attached")
}

// Inspect returns the state of the task's container.
func (r *Runtime) Inspect(ctx context.Context, id string) (task.Observed, error) {
	info, err := r.docker().ContainerInspect(ctx, containerName(r.cfg.Cluster, id))
	if absent(err) {
		return task.Observed{TaskID: id, Phase: task.Absent}, nil
	}
	if err != nil {
		return task.Observed{}, fmt.Errorf("cannot inspect task %q: %w", id, r.plain(err))
	}
	o := observe(info)
	is, _, err := r.image(ctx, info.Image)
	if err != nil {
		return task.Observed{}, fmt.Errorf("cannot inspect the image of task %q: %w", id, err)
	}
	o.Health, o.ImageContent = is.health, is.content
	if o.Phase == task.Exited && o.ExitCode != 0 {
		daemon, _ := r.traits(ctx, 2*traitsMaxAge) // without them, the failure is reported with its output
		o.ImagePlatform, o.NodePlatform = is.platform, daemon.platform
	}
	if o.Phase == task.Running && info.HostConfig.NetworkMode.IsContainer() {
		keeper, err := r.docker().ContainerInspect(ctx, info.HostConfig.NetworkMode.ConnectedContainer())
		if err != nil && !absent(err) {
			return task.Observed{}, fmt.Errorf("cannot inspect the network of task %q: %w", id, r.plain(err))
		}
		if err == nil {
			o.Address = address(keeper)
		}
	}
	return o, nil
}

// observe translates the state of a container.
func observe(c container.InspectResponse) task.Observed {
	o := task.Observed{
		RuntimeID: c.ID, ImageID: shortID(c.Image), TaskID: c.Config.Labels[labelTask],
		Version: c.Config.Labels[labelVersion], Error: c.State.Error, Unmounted: unmounted(c),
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

// Wait survives lost connections and restarts of the daemon: it retries until ctx
// ends.
func (r *Runtime) Wait(ctx context.Context, id string) (task.Observed, error) {
	for pause := 100 * time.Millisecond; ; pause = min(2*pause, 2*time.Second) {
		o, err := r.Inspect(ctx, id)
		if err == nil && o.Phase != task.Running {
			return o, nil
		}
		if err == nil {
			done, failed := r.docker().ContainerWait(ctx, o.RuntimeID, container.WaitConditionNotRunning)
			select {
			case <-done:
				pause = 50 * time.Millisecond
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
	}
}

// Stop makes Docker send the container's stop signal and, after the grace period
// (rounded up to whole seconds), SIGKILL.
func (r *Runtime) Stop(ctx context.Context, t *task.Task) error {
	grace := 10
	if d := t.Spec.GetStopGrace(); d != nil {
		grace = seconds(d.AsDuration())
	}
	err := r.docker().ContainerStop(ctx, containerName(r.cfg.Cluster, t.ID), container.StopOptions{Timeout: &grace})
	if err != nil && !absent(err) {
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
	if err != nil && !absent(err) {
		return fmt.Errorf("cannot remove task %q: %w", id, r.plain(err))
	}
	if r.files.Has(id) && r.mayHaveHandedOver() { // an agent that was killed may have left it
		if err := r.removeContainer(ctx, handoverName(r.cfg.Cluster, id)); err != nil {
			return fmt.Errorf("cannot remove task %q: %w", id, r.plain(err))
		}
	}
	return r.files.Remove(id)
}

// List returns the state of all of the cluster's containers.
func (r *Runtime) List(ctx context.Context) ([]task.Observed, error) {
	found, err := r.docker().ContainerList(ctx, container.ListOptions{All: true, Filters: r.ours(labelTask)})
	if err != nil {
		return nil, fmt.Errorf("cannot list tasks: %w", r.plain(err))
	}
	all := make([]task.Observed, len(found))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(8)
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

var errNotRunning = errors.New("it is not running")
