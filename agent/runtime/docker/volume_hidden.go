package docker

import (
	"context"
	"maps"
	"path"
	"slices"

	"github.com/docker/docker/api/types/container"

	"orch/agent/runtime/volumefiles"
	"orch/agent/task"
	"orch/engine/api"
)

// Docker fills a declared volume from the image even where that has no VOLUME. Most such volumes hold data, so they are
// only compared once the task runs. That doesn't delay its start, and lets its entrypoint copy the files first.

// HiddenFiles returns the changes of a running task's image that its volumes hide, other than those of SyncFiles.
func (r *Runtime) HiddenFiles(ctx context.Context, t *task.Task) (all []*api.StaleFiles, err error) {
	c, err := r.docker().ContainerInspect(ctx, containerName(r.cfg.Cluster, t.ID))
	if err != nil {
		return nil, r.plain(err)
	}
	info, err := r.docker().ImageInspect(ctx, c.Image)
	if err != nil {
		return nil, r.plain(err)
	}
	image := declaredBy(info)
	for _, m := range t.Spec.Mounts {
		isTarget := func(p string) bool { return path.Clean(p) == path.Clean(m.Target) }
		isSynced := t.ProjectVolume(m) != nil || (t.HasSource(m) && slices.ContainsFunc(image.volumes, isTarget))
		i := slices.IndexFunc(c.Mounts, func(p container.MountPoint) bool { return isTarget(p.Destination) })
		if isSynced || !t.IsFilledByImage(m) || i < 0 {
			continue
		}
		names, err := r.findHidden(ctx, t.Service, c.Mounts[i], c.Image, image.content)
		if err != nil {
			return nil, r.plain(err)
		}
		if len(names) > 0 {
			files := describeStale(names)
			files.Target = m.Target
			files.Hold = api.HoldReason_HOLD_REASON_DECLARED
			all = append(all, files)
		}
	}
	return all, nil
}

// findHidden returns the files that a service's image has changed since the node first saw it on a volume, and that the
// volume lacks. content is from contentOf.
func (r *Runtime) findHidden(
	ctx context.Context, service string, m container.MountPoint, image string, content uint64,
) ([]string, error) {
	// Services that share a volume, such as an application and its nginx, have different files at its path.
	key := serviceRecordKey(m.Name, service)
	unlock, err := r.busy.Lock(ctx, "record "+key)
	if err != nil {
		return nil, err
	}
	defer unlock()
	record, isKnown := r.readRecord(key)
	if record.Image == content {
		return nil, nil // the volume has all the changes of this image
	}
	source, err := r.imageFiles(ctx, image, m.Destination)
	if err != nil {
		return nil, err
	}
	if !isKnown { // the volume may have data from anywhere, so only later images can tell
		return nil, r.writeRecord(key, sourceRecord{Base: source, Image: content})
	}
	root, err := r.openVolume(ctx, m.Name)
	if err != nil {
		return nil, err
	}
	if root != nil {
		defer root.Close()
	}
	// A file that the image no longer has hides nothing, and copying the new ones leaves it in the volume.
	maps.DeleteFunc(record.Base, func(name string, _ volumefiles.File) bool { return source[name].Digest == "" })
	names := volumefiles.Compare(root, record.Base, source)
	volumefiles.AcceptTaskChanges(root, record.Base, source, names)
	record.Image = content
	if len(names) > 0 {
		record.Image = 0 // it is compared again next time
	}
	return names, r.writeRecord(key, record)
}

// serviceRecordKey returns the name of the record about a service's image and a volume. No volume's name has an "@".
func serviceRecordKey(volume, service string) string { return volume + "@" + service }
