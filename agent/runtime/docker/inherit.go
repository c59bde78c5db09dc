package docker

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/docker/docker/api/types/container"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// A task may inherit the data in its image's VOLUMEs from the container of an earlier task (see state.Inheritance).
// That container keeps its own data, so a copy that was interrupted is simply repeated.

// inheritingName returns the name of the volume that marks the copy into another one as incomplete.
func inheritingName(volume string) string { return "orch-inheriting-" + taskfiles.FolderName(volume) }

// inheritedVolumes returns the names of the Docker volumes whose data a task inherits, by their folders.
func (r *Runtime) inheritedVolumes(ctx context.Context, t *task.Task) (map[string]string, error) {
	if t.InheritsFrom == "" {
		return nil, nil
	}
	c, err := r.docker().ContainerInspect(ctx, containerName(r.cfg.Cluster, t.InheritsFrom))
	if isNotFound(err) {
		return nil, nil // somebody has removed it, and its data
	}
	if err != nil {
		return nil, err
	}
	if c.State.Running {
		return nil, task.Blocked("waiting until task " + t.InheritsFrom + " has stopped, whose data it gets")
	}
	// Files that only come from the earlier image would hide the new image's files.
	isUnwritten := func(folder string) bool {
		unwritten, err := r.IsUnwritten(ctx, &api.WrittenQuery{Task: t.InheritsFrom, Path: folder})
		return err == nil && unwritten
	}
	return volumesAt(c, slices.DeleteFunc(slices.Clone(t.InheritedFolders), isUnwritten)), nil
}

// volumesAt returns the names of the volumes that a container has at some folders, by folder.
func volumesAt(c container.InspectResponse, folders []string) map[string]string {
	names := map[string]string{}
	for _, m := range c.Mounts {
		if folder := path.Clean(m.Destination); m.Name != "" && slices.Contains(folders, folder) {
			names[folder] = m.Name
		}
	}
	return names
}

// inheritIntoVolumes fills a task's new volumes, before Docker would put the image's files there. volumes has their
// names in Docker.
func (r *Runtime) inheritIntoVolumes(ctx context.Context, t *task.Task, volumes map[string]string) error {
	sources, err := r.inheritedVolumes(ctx, t)
	if err != nil {
		return err
	}
	for _, m := range t.Spec.Mounts {
		if source := sources[m.Target]; source != "" && m.Type == api.MountVolume {
			if err := r.copyUnlessFilled(ctx, t, source, volumes[m.Source]); err != nil {
				return fmt.Errorf("cannot copy the data in %s from task %s: %w", m.Target, t.InheritsFrom, err)
			}
		}
	}
	return nil
}

// copyUnlessFilled leaves a volume alone that has data, which a later task than the source's may have changed.
func (r *Runtime) copyUnlessFilled(ctx context.Context, t *task.Task, from, to string) error {
	_, err := r.docker().VolumeInspect(ctx, inheritingName(to))
	if isNotFound(err) {
		var isEmpty bool
		err = r.withVolume(ctx, t, to, func(id string) (err error) {
			_, isEmpty, err = r.inspectFolder(ctx, id, "/"+filesTarget)
			return err
		})
		if err != nil || !isEmpty {
			return err
		}
		err = r.createMarker(ctx, inheritingName(to), "")
	}
	if err != nil {
		return err
	}
	if err := r.copyVolume(ctx, t, from, to); err != nil {
		return err
	}
	return r.docker().VolumeRemove(ctx, inheritingName(to), false)
}

// inheritIntoContainer fills the VOLUMEs at which a task mounts nothing, unless its container has already started.
func (r *Runtime) inheritIntoContainer(ctx context.Context, t *task.Task, id string) error {
	sources, err := r.inheritedVolumes(ctx, t)
	if err != nil || len(sources) == 0 {
		return err
	}
	c, err := r.docker().ContainerInspect(ctx, id)
	if err != nil || c.State.Status != container.StateCreated {
		return err
	}
	for folder, volume := range volumesAt(c, withoutMounted(t.InheritedFolders, c.HostConfig)) {
		if source := sources[folder]; source != "" {
			if err := r.copyVolume(ctx, t, source, volume); err != nil {
				return fmt.Errorf("cannot copy the data in %s from task %s: %w", folder, t.InheritsFrom, err)
			}
		}
	}
	return nil
}

// copyVolume copies the files of a Docker volume into another. Files and the root folder keep their owners.
func (r *Runtime) copyVolume(ctx context.Context, t *task.Task, from, to string) error {
	err := r.withVolume(ctx, t, from, func(source string) error {
		archive, _, err := r.docker().CopyFromContainer(ctx, source, "/"+filesTarget)
		if err != nil {
			return err
		}
		defer archive.Close()
		return r.withVolume(ctx, t, to, func(target string) error {
			return r.docker().CopyToContainer(ctx, target, "/", archive, container.CopyToContainerOptions{})
		})
	})
	if err != nil {
		return err
	}
	filled, err := r.docker().VolumeInspect(ctx, to)
	if err != nil {
		return err
	}
	return r.syncVolume(&filled)
}
