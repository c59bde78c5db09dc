package docker

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/volume"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// Docker can't create a volume together with its files. So a second, empty volume marks it as unfilled: that is created
// first, and removed once the files are complete, before any task can write. A volume is only filled if it has both the
// marker and labelFiles, which the copies of moves, imports and restores never get.

// markerName returns the name of the volume that marks another one as unfilled.
func markerName(volume string) string { return "orch-unfilled-" + taskfiles.FolderName(volume) }

// createVolume creates a volume that doesn't exist.
func (r *Runtime) createVolume(ctx context.Context, opts volume.CreateOptions) (volume.Volume, error) {
	if opts.Labels[labelFiles] != "" {
		marker := volume.CreateOptions{
			Name: markerName(opts.Name), Labels: map[string]string{labelCluster: r.cfg.Cluster},
		}
		if _, err := r.docker.VolumeCreate(ctx, marker); err != nil {
			return volume.Volume{}, err
		}
	}
	return r.docker.VolumeCreate(ctx, opts)
}

// fillVolume gives an unfilled volume its files. A task that only reads it leaves the marker, so that the files end up
// belonging to the first task that writes.
func (r *Runtime) fillVolume(ctx context.Context, t *task.Task, v *api.VolumeSpec, name string) error {
	unlock, err := r.busy.Lock(ctx, "files "+name)
	if err != nil {
		return err
	}
	defer unlock()
	if _, err := r.docker.VolumeInspect(ctx, markerName(name)); absent(err) {
		return nil
	} else if err != nil {
		return err
	}
	is, err := r.docker.VolumeInspect(ctx, name)
	if err == nil && is.Labels[labelFiles] != "" && len(v.Files) > 0 {
		err = r.copyFiles(ctx, t, v, &is)
	}
	if err != nil || !t.Writes(v.Name) {
		return err
	}
	return r.docker.VolumeRemove(ctx, markerName(name), false)
}

// copyFiles writes a volume's files.
func (r *Runtime) copyFiles(ctx context.Context, t *task.Task, v *api.VolumeSpec, to *volume.Volume) error {
	unlock, err := r.busy.Lock(ctx, "owner "+to.Name)
	if err != nil {
		return err
	}
	defer unlock()
	const target = "orch-volume"
	m := mount.Mount{Type: mount.TypeVolume, Source: to.Name, Target: "/" + target, VolumeOptions: existingOnly()}
	m.VolumeOptions.NoCopy = true
	err = r.withMount(ctx, chownerName(to.Name), t.Spec.Image, m, func(id string) error {
		uid, gid, err := r.ownerOfFiles(ctx, t, v, id)
		if err != nil {
			return err
		}
		archive, err := pack(target, taskfiles.VolumeFiles(v), uid, gid)
		if err != nil {
			return err
		}
		return r.docker.CopyToContainer(ctx, id, "/", archive, container.CopyToContainerOptions{})
	})
	if folder, _ := r.locate(to); err == nil && folder != "" {
		if err = taskfiles.Sync(folder); errors.Is(err, fs.ErrPermission) { // only root can
			return nil
		}
	}
	return err
}

// ownerOfFiles returns the declared owner of a volume, or else the task's user; id is a container of its image. An
// image that starts as root may change to the user who owns the mount's path in it, so that one gets the files, as it
// would get any new volume.
func (r *Runtime) ownerOfFiles(ctx context.Context, t *task.Task, v *api.VolumeSpec, id string) (int, int, error) {
	uid, gid, err := r.resolveUser(ctx, id, cmp.Or(v.Owner, r.user(t)))
	if err != nil || uid != 0 || v.Owner != "" || t.Spec.User != "" {
		return uid, gid, err
	}
	for _, m := range t.Spec.Mounts {
		if m.Type != api.MountVolume || m.Source != v.Name {
			continue
		}
		if folder, _, err := r.folder(ctx, id, m.Target); err == nil {
			return folder.Uid, folder.Gid, nil
		} else if !absent(err) {
			return 0, 0, err
		}
	}
	return uid, gid, nil
}

// pack returns a tar archive that has files below a folder.
func pack(folder string, files []*api.TaskFile, uid, gid int) (*bytes.Buffer, error) {
	var b bytes.Buffer
	w, now := tar.NewWriter(&b), time.Now().Truncate(time.Second)
	for _, f := range files {
		h := &tar.Header{
			Name: path.Join(folder, f.Path), Mode: int64(taskfiles.Mode(f)), Uid: uid, Gid: gid, ModTime: now,
		}
		switch {
		case f.IsFolder:
			h.Typeflag = tar.TypeDir
		case f.IsLink:
			h.Typeflag, h.Linkname = tar.TypeSymlink, string(f.Content)
		default:
			h.Typeflag, h.Size = tar.TypeReg, int64(len(f.Content))
		}
		if err := w.WriteHeader(h); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.Content[:h.Size]); err != nil {
			return nil, err
		}
	}
	return &b, w.Close()
}
