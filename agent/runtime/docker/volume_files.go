package docker

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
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
//
// The files belong to the first task that writes. If one that only reads has filled the volume, a third volume records
// a digest of the files. If the first writer still finds them like that, nothing is lost by filling it again.

// markerName returns the name of the volume that marks another one as unfilled.
func markerName(volume string) string { return "orch-unfilled-" + taskfiles.FolderName(volume) }

// digestName returns the name of the volume whose labelDigest says what a reader has filled another one with.
func digestName(volume string) string { return "orch-unwritten-" + taskfiles.FolderName(volume) }

// mayBeMissing is the force flag of VolumeRemove, with which Docker ignores a volume that doesn't exist.
const mayBeMissing = true

// createMarker creates an empty volume, unless it exists. digest may be empty.
func (r *Runtime) createMarker(ctx context.Context, name, digest string) error {
	_, err := r.docker().VolumeCreate(ctx, volume.CreateOptions{
		Name: name, Labels: map[string]string{labelCluster: r.cfg.Cluster, labelDigest: digest},
	})
	return err
}

// removeMarkers removes the markers and records of a volume, if it has any.
func (r *Runtime) removeMarkers(ctx context.Context, name string) error {
	r.forgetSource(name)
	for _, marker := range []string{digestName(name), inheritingName(name), markerName(name)} {
		if err := r.docker().VolumeRemove(ctx, marker, mayBeMissing); err != nil {
			return err
		}
	}
	return nil
}

// createVolume creates a volume that doesn't exist.
func (r *Runtime) createVolume(ctx context.Context, opts volume.CreateOptions) (volume.Volume, error) {
	r.forgetSource(opts.Name) // of a volume that somebody else has removed
	if opts.Labels[labelFiles] != "" {
		if err := r.createMarker(ctx, markerName(opts.Name), ""); err != nil {
			return volume.Volume{}, err
		}
	}
	return r.docker().VolumeCreate(ctx, opts)
}

// fillVolume gives an unfilled volume its files.
func (r *Runtime) fillVolume(ctx context.Context, t *task.Task, v *api.VolumeSpec, name string) error {
	unlock, err := r.busy.Lock(ctx, "files "+name)
	if err != nil {
		return err
	}
	defer unlock()
	if t.Writes(v.Name) {
		if err := r.markIfUnwritten(ctx, t, name); err != nil {
			return err
		}
	}
	if _, err := r.docker().VolumeInspect(ctx, markerName(name)); isNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	existing, err := r.docker().VolumeInspect(ctx, name)
	if err != nil {
		return err
	}
	if existing.Labels[labelFiles] != "" && len(v.Files) > 0 {
		if err := r.copyFiles(ctx, t, v, &existing); err != nil {
			return err
		}
		if !t.Writes(v.Name) {
			if err := r.recordDigest(ctx, t, name); err != nil {
				return err
			}
		}
	}
	// The marker is removed last, so that the volume is filled again after an interruption.
	return r.docker().VolumeRemove(ctx, markerName(name), false)
}

// recordDigest records what a reader has filled a volume with.
func (r *Runtime) recordDigest(ctx context.Context, t *task.Task, name string) error {
	digest, err := r.digestFiles(ctx, t, name)
	if err != nil {
		return err
	}
	// An interrupted attempt may have left a marker with another digest, and Docker can't change a label.
	if err := r.docker().VolumeRemove(ctx, digestName(name), mayBeMissing); err != nil {
		return err
	}
	return r.createMarker(ctx, digestName(name), digest)
}

// markIfUnwritten marks a volume as unfilled if it has just what a reader has filled it with. It removes the digest in
// either case, so that only the first writer can have the volume filled again.
func (r *Runtime) markIfUnwritten(ctx context.Context, t *task.Task, name string) error {
	record, err := r.docker().VolumeInspect(ctx, digestName(name))
	if isNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	digest, err := r.digestFiles(ctx, t, name)
	if err == nil && digest == record.Labels[labelDigest] {
		err = r.createMarker(ctx, markerName(name), "")
	}
	if err != nil {
		return err
	}
	return r.docker().VolumeRemove(ctx, record.Name, false)
}

// digestFiles returns a digest of what a volume has. It leaves out folders and empty files that Docker may have created
// as mount points.
func (r *Runtime) digestFiles(ctx context.Context, t *task.Task, name string) (string, error) {
	sum := sha256.New()
	err := r.withVolume(ctx, t, name, func(id string) error {
		archive, _, err := r.docker().CopyFromContainer(ctx, id, "/"+filesTarget)
		if err != nil {
			return err
		}
		defer archive.Close()
		return hashArchive(sum, tar.NewReader(archive))
	})
	return fmt.Sprintf("%x", sum.Sum(nil)), err
}

// hashArchive writes an archive's links and nonempty files to sum.
func hashArchive(sum io.Writer, files *tar.Reader) error {
	for {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if h.Size <= 0 && h.Linkname == "" {
			continue
		}
		fmt.Fprintf(sum, "%q %q %o %d %d\n", h.Name, h.Linkname, h.Mode, h.Uid, h.ModTime.Unix())
		if _, err := io.Copy(sum, files); err != nil {
			return err
		}
	}
}

// filesTarget is the folder at which withVolume mounts a volume.
const filesTarget = "orch-volume"

// withVolume calls use with the id of a temporary container of a task's image that has a volume.
func (r *Runtime) withVolume(ctx context.Context, t *task.Task, name string, use func(id string) error) error {
	// setOwner uses the same name for its container, and withMount starts by removing any container of that name.
	unlock, err := r.busy.Lock(ctx, "owner "+name)
	if err != nil {
		return err
	}
	defer unlock()
	m := mount.Mount{Type: mount.TypeVolume, Source: name, Target: "/" + filesTarget, VolumeOptions: existingOnly()}
	m.VolumeOptions.NoCopy = true
	return r.withMount(ctx, chownerName(name), t.Spec.Image, m, use)
}

// copyFiles writes a volume's files.
func (r *Runtime) copyFiles(ctx context.Context, t *task.Task, v *api.VolumeSpec, to *volume.Volume) error {
	err := r.withVolume(ctx, t, to.Name, func(id string) error {
		uid, gid, err := r.ownerOfFiles(ctx, t, v, id)
		if err != nil {
			return err
		}
		archive, err := pack(filesTarget, taskfiles.VolumeFiles(v), uid, gid)
		if err != nil {
			return err
		}
		return r.docker().CopyToContainer(ctx, id, "/", archive, container.CopyToContainerOptions{})
	})
	if err != nil {
		return err
	}
	return r.syncVolume(to)
}

// syncVolume writes a volume's files to the disk. Otherwise a power failure could leave them incomplete after their
// marker was removed.
func (r *Runtime) syncVolume(v *volume.Volume) error {
	folder, _ := r.locate(v)
	if folder == "" {
		return nil
	}
	err := taskfiles.Sync(folder)
	if errors.Is(err, fs.ErrPermission) { // only root can open Docker's volumes
		return nil
	}
	return err
}

// ownerOfFiles returns the declared owner of a volume, or else the task's user; id is a container of its image. An
// image that starts as root may change to the user who owns the mount's path in it, so that one gets the files, as it
// would get any new volume.
func (r *Runtime) ownerOfFiles(ctx context.Context, t *task.Task, v *api.VolumeSpec, id string) (int, int, error) {
	uid, gid, err := r.resolveUser(ctx, id, cmp.Or(v.Owner, r.user(t)))
	isDeclared := v.Owner != "" || t.Spec.User != ""
	if err != nil || uid != 0 || isDeclared {
		return uid, gid, err
	}
	for _, m := range t.Spec.Mounts {
		if m.Type != api.MountVolume || m.Source != v.Name {
			continue
		}
		if folder, _, err := r.folderEntry(ctx, id, m.Target); err == nil {
			return folder.Uid, folder.Gid, nil
		} else if !isNotFound(err) {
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
