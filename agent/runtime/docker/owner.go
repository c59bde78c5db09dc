package docker

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// setOwners gives the volumes that a created container mounts to the owners that they are declared with, or else a new
// one to the task's user; volumes are their names on this host. Docker itself gives a new volume the owner that the
// image has at that path, or root.
func (r *Runtime) setOwners(
	ctx context.Context, t *task.Task, id string, volumes map[string]string, daemon traits,
) error {
	for _, m := range t.Spec.Mounts {
		if m.Type != api.MountVolume || m.ReadOnly {
			continue
		}
		var declared *api.VolumeSpec
		if i := slices.IndexFunc(t.Volumes, func(v *api.VolumeSpec) bool { return v.Name == m.Source }); i >= 0 {
			declared = t.Volumes[i]
		}
		owner := declared.GetOwner()
		mayGetUser := isPlainVolume(declared) || t.IsLibraryData(m)
		if owner == "" && mayGetUser && !daemon.podman { // with Podman, setOwner has no effect
			var err error
			owner, err = r.defaultOwner(ctx, t, id, m)
			if err != nil {
				return fmt.Errorf("cannot check the owner of volume %q: %w", m.Source, r.plain(err))
			}
		}
		if owner == "" {
			continue
		}
		if err := r.setOwner(ctx, id, m.Target, volumes[m.Source], owner); err != nil {
			return fmt.Errorf("cannot set the owner of volume %q to %s: %w", m.Source, owner, r.plain(err))
		}
	}
	return nil
}

// isPlainVolume reports whether a volume is a folder that orch has created on this host. A server of shared storage may
// refuse another owner.
func isPlainVolume(v *api.VolumeSpec) bool {
	return !v.GetExternal() && cmp.Or(v.GetDriver(), "local") == "local" && len(v.GetOptions()) == 0
}

// defaultOwner returns the ids of a task's user if only root can write to a volume, and that is empty or has the data
// of a database from the library. Otherwise it returns "".
func (r *Runtime) defaultOwner(ctx context.Context, t *task.Task, id string, m *api.Mount) (string, error) {
	user := r.user(t)
	if name, _, _ := strings.Cut(user, ":"); name == "" || name == "0" || name == "root" {
		return "", nil
	}
	isRoots, isEmpty, err := r.inspectFolder(ctx, id, m.Target)
	if err != nil || !isRoots {
		return "", err
	}
	if !isEmpty && !t.IsLibraryData(m) {
		return "", nil // another task may have written those files as root
	}
	uid, gid, err := r.resolveUser(ctx, id, user)
	if errors.Is(err, errUnknownName) {
		return "", nil // Docker reports that itself
	}
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%d:%d", uid, gid), nil
}

// inspectFolder reports whether a folder of a container has the owner and mode of a new volume, and if it is empty.
func (r *Runtime) inspectFolder(ctx context.Context, id, path string) (isRoots, isEmpty bool, err error) {
	archive, _, err := r.docker().CopyFromContainer(ctx, id, path)
	if err != nil {
		return false, false, err
	}
	defer archive.Close() // the rest isn't read
	entries := tar.NewReader(archive)
	folder, err := entries.Next()
	if err != nil {
		return false, false, err
	}
	const modeOfNewVolume = 0o755
	_, err = entries.Next()
	return folder.Uid == 0 && folder.FileInfo().Mode().Perm() == modeOfNewVolume, errors.Is(err, io.EOF), nil
}

// setOwner changes the owner of a volume's root folder, unless it is right. The API has one way to change a folder that
// exists: to unpack an archive with an entry for it into the folder above. As that may be read-only in the task's own
// container, it is done in another one, which is never started.
func (r *Runtime) setOwner(ctx context.Context, id, path, volume, owner string) error {
	uid, gid, err := api.Owner(owner)
	if err != nil {
		return err
	}
	folder, image, err := r.folderEntry(ctx, id, path)
	if err != nil {
		return err
	}
	if folder.Uid == uid && folder.Gid == gid {
		return nil
	}
	const target = "orch-volume"
	folder.Name = target
	setEntryOwner(folder, uid, gid)
	unlock, err := r.busy.Lock(ctx, "owner "+volume)
	if err != nil {
		return err
	}
	defer unlock()
	m := mount.Mount{
		Type: mount.TypeVolume, Source: volume, Target: "/" + target, VolumeOptions: &mount.VolumeOptions{NoCopy: true},
	}
	return r.withMount(ctx, chownerName(volume), image, m, func(id string) error { return r.unpack(ctx, id, folder) })
}

// setEntryOwner sets the owner of an archive's entry. It removes the names, which tar would prefer to the ids.
func setEntryOwner(h *tar.Header, uid, gid int) {
	h.Uid, h.Gid = uid, gid
	h.Uname, h.Gname = "", ""
}

// withMount calls use with the id of a temporary container that has one mount and is never started.
func (r *Runtime) withMount(ctx context.Context, name, image string, m mount.Mount, use func(id string) error) error {
	if err := r.removeContainer(ctx, name); err != nil { // of an agent that was killed
		return err
	}
	config := &container.Config{
		Image: image, Entrypoint: []string{"never-started"}, Labels: map[string]string{labelCluster: r.cfg.Cluster},
	}
	host := &container.HostConfig{NetworkMode: "none", Mounts: []mount.Mount{m}}
	made, err := r.docker().ContainerCreate(ctx, config, host, nil, nil, name)
	if err != nil {
		return err
	}
	defer r.removeContainer(context.WithoutCancel(ctx), name)
	return use(made.ID)
}

// unpack makes Docker extract archive entries without content at the root of a container.
func (r *Runtime) unpack(ctx context.Context, id string, entries ...*tar.Header) error {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, e := range entries {
		if err := w.WriteHeader(e); err != nil {
			return err
		}
	}
	if err := w.Close(); err != nil {
		return err
	}
	return r.docker().CopyToContainer(ctx, id, "/", &b, container.CopyToContainerOptions{})
}

// folderEntry returns the archive entry of a folder of a container, and the container's image.
func (r *Runtime) folderEntry(ctx context.Context, id, path string) (*tar.Header, string, error) {
	info, err := r.docker().ContainerInspect(ctx, id)
	if err != nil {
		return nil, "", err
	}
	archive, _, err := r.docker().CopyFromContainer(ctx, id, path)
	if err != nil {
		return nil, "", err
	}
	defer archive.Close() // the rest isn't read
	header, err := tar.NewReader(archive).Next()
	return header, info.Image, err
}

// chownerName names the temporary container through which a volume gets its owner, or its files are read or written.
func chownerName(volume string) string { return "orch-owner-" + taskfiles.FolderName(volume) }

// removeContainer deletes a container, if it exists.
func (r *Runtime) removeContainer(ctx context.Context, name string) error {
	err := r.docker().ContainerRemove(ctx, name, container.RemoveOptions{Force: true, RemoveVolumes: true})
	if isNotFound(err) {
		return nil
	}
	return err
}
