package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"orch/agent/task"
	"orch/internal/lazyregexp"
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
var ownTimeout = lazyregexp.New(`(?i)context deadline exceeded|time(d )?out waiting|i/o timeout`)

func (r *Runtime) start(ctx context.Context, t *task.Task) (task.Observed, error) {
	unlock, err := r.busy.Lock(ctx, "task "+t.ID)
	if err != nil {
		return task.Observed{}, err
	}
	defer unlock()
	releaseNetworks := r.reserveNetworks(t.Stacks())
	defer releaseNetworks()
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
	if isNotFound(err) {
		// A cached network has been removed.
		r.forgetNetworks()
		if _, err := r.ensureNetworks(ctx, t); err != nil {
			return task.Observed{}, fmt.Errorf("cannot start task %q: %w", t.ID, err)
		}
		err = r.docker().ContainerStart(ctx, id, container.StartOptions{})
	}
	if err != nil {
		err = explainCDI(networkError(r.plain(err)))
		return task.Observed{}, fmt.Errorf("cannot start task %q: %w", t.ID, r.explainPorts(ctx, t, err))
	}
	o, err := r.Inspect(ctx, t.ID)
	return r.waitForProgram(ctx, o), err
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
	if err != nil && isNotFound(err) {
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
		if err := r.inheritIntoVolumes(ctx, t, volumes); err != nil {
			return "", err
		}
	}
	full, ownAddress := withHosts(r.withResolver(t))
	files, err := r.writeFiles(full)
	if err != nil {
		return "", err
	}
	if err := r.shareWrittenFiles(ctx, t); err != nil {
		return "", err
	}
	daemon, err := r.recentTraits(ctx)
	if err != nil {
		return "", err
	}
	q, err := r.build(full, networks, volumes)
	if err = errors.Join(err, checkCDI(t.Spec, daemon), addFiles(q, full, files, daemon)); err != nil {
		return "", err
	}
	if daemon.selinux && task.IsScratch(t.ID) {
		labelScratch(q)
	}
	if err := r.checkImage(ctx, t); err != nil { // the name may have a new meaning since the task was prepared
		return "", err
	}
	if err := r.checkImageVolumes(ctx, t, q.host); err != nil {
		return "", err
	}
	id, err := r.createContainer(ctx, t, q, daemon)
	if err != nil {
		return "", err
	}
	// The remaining steps are repeated for a container that exists, as an earlier Start may have been interrupted.
	if ownAddress != "" { // withHosts has added /etc/hosts as the last file
		if err := r.writeHosts(ctx, id, files[len(files)-1], ownAddress); err != nil {
			return "", err
		}
	}
	if err := r.inheritIntoContainer(ctx, t, id); err != nil {
		return "", err
	}
	if err := r.setOwners(ctx, t, id, volumes, daemon); err != nil {
		return "", err
	}
	if err := r.installHoldProgram(ctx, t, id); err != nil {
		return "", err
	}
	return id, r.giveFiles(ctx, t, id, files, daemon)
}

// createContainer creates a container and connects it to its networks. It returns the same as create.
func (r *Runtime) createContainer(ctx context.Context, t *task.Task, q *request, daemon traits) (string, error) {
	created, err := r.docker().ContainerCreate(ctx, q.config, q.host, q.net, nil, q.name)
	id := created.ID
	if isNameTaken(err, daemon) {
		id = q.name
	} else if err != nil {
		return "", explainMount(explainRemoved(err), r.files.Of(t.ID), daemon)
	}
	for _, n := range q.more {
		err := r.docker().NetworkConnect(ctx, n.name, id, r.endpoint(t, n))
		if err != nil && !isAlreadyConnected(err) {
			return "", networkError(err)
		}
	}
	return id, nil
}

// isNameTaken reports whether err says that a container with the requested name exists.
func isNameTaken(err error, daemon traits) bool {
	isPodmanConflict := daemon.podman && cerrdefs.IsInternal(err) // Podman reports it as an internal error
	if !cerrdefs.IsConflict(err) && !isPodmanConflict {
		return false
	}
	return strings.Contains(err.Error(), "already in use")
}

// isAlreadyConnected reports whether err is Docker's refusal to connect a container to a network that it is on already.
func isAlreadyConnected(err error) bool {
	text := err.Error()
	return strings.Contains(text, "already exists in network") || strings.Contains(text, "already attached")
}
