package docker

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"orch/agent/task"
	"orch/engine/api"
)

// The engine keeps the writers of a volume apart by its name in the stack. It doesn't see containers outside the
// cluster, nor that an external volume is another name for a managed one: a task that borrows it.

// checkExternal reports why a task can't use a volume that it declares as external: it doesn't exist, or a container
// writes to it that is outside the cluster, such as that of a service that orch takes over, or that owns it.
func (r *Runtime) checkExternal(ctx context.Context, t *task.Task, v *api.VolumeSpec) error {
	found, err := r.docker().VolumeInspect(ctx, v.Name)
	if err != nil || !writesExclusively(t, v) {
		return err
	}
	identity := r.identify(&found)
	isManaged := identity.ID != "" && (!identity.Unowned || t.Claims[v.Name].Adopted)
	writers, err := r.writers(ctx, v.Name)
	for _, c := range writers {
		if c.Labels[labelCluster] != r.cfg.Cluster {
			if isRunning(c) {
				return fmt.Errorf("container %s writes to the volume: stop it, or declare volume(shared = True)",
					strings.TrimPrefix(c.Names[0], "/"))
			}
			continue
		}
		if isManaged && blocksBorrower(c, t, identity.ID, v.Name) {
			return fmt.Errorf("it is volume %s of this cluster, and task %s writes to the volume: "+
				"mount it read-only, stop stack %s, or declare volume(shared = True)",
				identity.ID, c.Labels[labelTask], c.Labels[labelStack])
		}
	}
	return err
}

// blocksBorrower reports whether a container of this cluster keeps t from borrowing a managed volume that the
// container writes to. name is the volume's name in Docker.
func blocksBorrower(writer container.Summary, t *task.Task, volumeID, name string) bool {
	if task.MainID(writer.Labels[labelTask]) == task.MainID(t.ID) {
		return false // a task and its sidecars count as one writer
	}
	stack := writer.Labels[labelStack]
	isOwner := strings.HasPrefix(volumeID, api.VolumeID(stack, "")) && !borrows(writer, name)
	if isOwner {
		return true // even if the task has ended, because its replacement will write to the volume
	}
	// Within one stack, the engine keeps the borrowers apart.
	return isRunning(writer) && stack != t.Stack
}

// excludeBorrowers returns an error if a task that isn't t writes to one of t's managed volumes as an external one,
// or another container to a former one. volumes are their names in Docker.
func (r *Runtime) excludeBorrowers(ctx context.Context, t *task.Task, volumes map[string]string) error {
	for _, v := range t.Volumes {
		if v.External || !writesExclusively(t, v) {
			continue
		}
		writers, err := r.writers(ctx, volumes[v.Name])
		if err != nil {
			return err
		}
		for _, c := range writers {
			if t.Claims[v.Name].Former != "" {
				if err := r.excludeFormerWriter(ctx, t, c, volumes[v.Name]); err != nil {
					return err
				}
			}
			other := c.Labels[labelTask]
			if isRunning(c) && borrows(c, volumes[v.Name]) && task.MainID(other) != task.MainID(t.ID) {
				return task.Blocked(fmt.Sprintf("task %s writes to volume %s, which it declares as external: "+
					"stop it, or let it mount the volume read-only", other, t.VolumeID(v.Name)))
			}
		}
	}
	return nil
}

// excludeFormerWriter returns an error if a container outside t's stack writes to a former volume that t has adopted,
// or will write to it: Docker starts a stopped container with the policy "always" again when it restarts.
func (r *Runtime) excludeFormerWriter(ctx context.Context, t *task.Task, c container.Summary, volume string) error {
	name := strings.TrimPrefix(c.Names[0], "/")
	if c.Labels[labelCluster] == r.cfg.Cluster && c.Labels[labelStack] == t.Stack {
		return nil
	}
	if isRunning(c) {
		return task.Blocked(fmt.Sprintf("container %s still writes to the Docker volume %s: remove the container, "+
			"for example with `docker compose down` (without -v)", name, volume))
	}
	info, err := r.docker().ContainerInspect(ctx, c.ID)
	switch {
	case isNotFound(err):
		return nil // it was removed after it was listed
	case err != nil:
		return err
	case info.HostConfig != nil && info.HostConfig.RestartPolicy.IsAlways():
		return task.Blocked(fmt.Sprintf("container %s will write to the Docker volume %s again when Docker restarts: "+
			"remove the container, for example with `docker compose down` (without -v)", name, volume))
	}
	return nil
}

// writers returns the containers that have a writable mount of a volume.
func (r *Runtime) writers(ctx context.Context, name string) ([]container.Summary, error) {
	all, err := r.docker().ContainerList(ctx, container.ListOptions{
		All: true, Filters: filters.NewArgs(filters.Arg("volume", name)),
	})
	isWritableMount := func(m container.MountPoint) bool { return m.Name == name && m.RW }
	var writers []container.Summary
	for _, c := range all {
		if len(c.Names) > 0 && slices.ContainsFunc(c.Mounts, isWritableMount) {
			writers = append(writers, c)
		}
	}
	return writers, err
}

func isRunning(c container.Summary) bool {
	return c.State == container.StateRunning || c.State == container.StatePaused || c.State == container.StateRestarting
}

// writesExclusively reports whether a task writes to a volume that allows only one writer.
func writesExclusively(t *task.Task, v *api.VolumeSpec) bool { return !v.Shared && t.Writes(v.Name) }

// borrowed returns the value of labelBorrows for a task.
func borrowed(t *task.Task) string {
	var names []string
	for _, v := range t.Volumes {
		if v.External && writesExclusively(t, v) && managedName.MatchString(v.Name) {
			names = append(names, v.Name)
		}
	}
	return strings.Join(names, ",")
}

func borrows(c container.Summary, name string) bool {
	return slices.Contains(strings.Split(c.Labels[labelBorrows], ","), name)
}

// lockWritten keeps other tasks that write to one of t's volumes from starting until unlock is called, so that each
// sees the other as running.
func (r *Runtime) lockWritten(ctx context.Context, t *task.Task) (unlock func(), err error) {
	names := map[string]bool{}
	for _, v := range t.Volumes {
		name := v.Name
		if !v.External {
			name = cmp.Or(t.Claims[v.Name].Former, api.VolumeName(t.VolumeID(v.Name), t.Generation(v.Name)))
		}
		if writesExclusively(t, v) {
			// A borrower may name the volume with the suffix of uniqueName, and must get the same lock as its owner.
			names[strings.TrimSuffix(name, r.uniqueName(""))] = true
		}
	}
	var held []func()
	unlock = func() {
		for _, unlock := range held {
			unlock()
		}
	}
	// The locks are taken in a fixed order, so that two tasks can't deadlock.
	for _, name := range slices.Sorted(maps.Keys(names)) {
		next, err := r.busy.Lock(ctx, "writer "+name)
		if err != nil {
			unlock()
			return nil, err
		}
		held = append(held, next)
	}
	return unlock, nil
}
