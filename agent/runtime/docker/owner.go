package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// setOwners gives the volumes that a created container mounts to the owners that they are declared with; volumes are
// their names on this host. Docker itself gives a new volume the owner that the image has at that path, or root.
func (r *Runtime) setOwners(
	ctx context.Context, t *task.Task, id string, volumes map[string]string, daemon traits,
) error {
	owners := map[string]string{}
	for _, v := range t.Volumes {
		owners[v.Name] = v.Owner
	}
	for _, m := range t.Spec.Mounts {
		if m.Type != api.MountVolume || m.ReadOnly {
			continue
		}
		owner := owners[m.Source]
		if owner == "" && t.IsLibraryData(m) && !daemon.podman { // with Podman, setOwner has no effect
			var err error
			owner, err = r.ownerOfDatabase(ctx, id, m.Target, t.Spec.User)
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

// ownerOfDatabase returns the ids of a database's user if only root can write to its volume, and otherwise "". Docker
// creates such a volume for an image that lacks the folder, as timescale/timescaledb-ha does.
func (r *Runtime) ownerOfDatabase(ctx context.Context, id, path, user string) (string, error) {
	// This is cheaper than the archive below, and settles the matter for the official image of PostgreSQL.
	stat, err := r.docker().ContainerStatPath(ctx, id, path)
	if err != nil {
		return "", err
	}
	const modeOfNewVolume = 0o755
	if stat.Mode.Perm() != modeOfNewVolume {
		return "", nil
	}
	folder, _, err := r.folderEntry(ctx, id, path)
	if err != nil {
		return "", err
	}
	if folder.Uid != 0 {
		return "", nil
	}
	uid, gid, err := r.resolveUser(ctx, id, user)
	return fmt.Sprintf("%d:%d", uid, gid), err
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
