package docker

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"orch/agent/runtime/volumefiles"
	"orch/engine/api"
)

var errWritten = errors.New("a task has written there")

// IsUnwritten reports whether a task's folder has only files that it was given. It stops reading at the first other.
func (r *Runtime) IsUnwritten(ctx context.Context, q *api.WrittenQuery) (bool, error) {
	c, err := r.docker().ContainerInspect(ctx, containerName(r.cfg.Cluster, q.Task))
	var image volumefiles.Files
	if err == nil && len(q.FileVersions) == 0 {
		image, err = r.imageFiles(ctx, c.Image, q.Path)
	}
	if err != nil {
		return false, r.plain(err)
	}
	if len(q.FileVersions) > 0 && mayWriteAtExit(c.Config, q.Path) {
		return false, nil
	}
	var record sourceRecord // an earlier image may have filled the volume
	var delivered volumefiles.Files
	if i := slices.IndexFunc(c.Mounts, func(m container.MountPoint) bool { return m.Destination == q.Path }); i >= 0 {
		record, _ = r.readRecord(c.Mounts[i].Name)
		delivered = r.projectFolder(c.Mounts[i].Name, nil).Delivered()
	}
	given := map[string][]string{}
	for _, files := range []volumefiles.Files{image, record.Base, delivered} {
		for name, f := range files {
			given[name] = append(given[name], f.Digest)
		}
	}
	for _, f := range q.FileVersions {
		given[f.Path] = append(given[f.Path], f.Digest)
	}
	err = r.eachFile(ctx, c.ID, q.Path, func(name string, digest func() string) error {
		isInner := func(m container.MountPoint) bool {
			return len(m.Destination) > len(q.Path) && strings.HasPrefix(path.Join(q.Path, name)+"/", m.Destination+"/")
		}
		if slices.ContainsFunc(c.Mounts, isInner) || given[name] != nil && slices.Contains(given[name], digest()) {
			return nil
		}
		return errWritten
	})
	if errors.Is(err, errWritten) {
		return false, nil
	}
	return err == nil, r.plain(err)
}

// mayWriteAtExit reports whether a folder is where a container's program would save its data: at a VOLUME or its
// working folder.
func mayWriteAtExit(c *container.Config, folder string) bool {
	isIn := func(inner, outer string) bool { return strings.HasPrefix(inner+"/", path.Clean(outer)+"/") }
	overlaps := func(volume string) bool { return isIn(volume, folder) || isIn(folder, volume) }
	return !isIn(folder, "/etc") &&
		(isIn(c.WorkingDir, folder) || slices.ContainsFunc(slices.Collect(maps.Keys(c.Volumes)), overlaps))
}

// imageFiles returns the files that an image has below one of its VOLUMEs.
func (r *Runtime) imageFiles(ctx context.Context, image, folder string) (volumefiles.Files, error) {
	name := chownerName(r.cfg.Cluster + "-" + shortID(image))
	unlock, err := r.busy.Lock(ctx, "owner "+name)
	if err != nil {
		return nil, err
	}
	defer unlock()
	all, anonymous := volumefiles.Files{}, mount.Mount{Type: mount.TypeVolume, Target: folder}
	return all, r.withMount(ctx, name, image, anonymous, func(id string) error {
		return r.eachFile(ctx, id, folder, func(name string, digest func() string) error {
			all[name] = volumefiles.File{Digest: digest()}
			return nil
		})
	})
}

// eachFile calls visit for the files and links below a folder of a container. Only digest reads a file.
func (r *Runtime) eachFile(
	ctx context.Context, id, folder string, visit func(name string, digest func() string) error,
) error {
	archive, _, err := r.docker().CopyFromContainer(ctx, id, folder+"/.")
	if err != nil {
		return err
	}
	defer archive.Close()
	digests := map[string]string{} // for hard links
	for files := tar.NewReader(archive); err == nil; {
		var h *tar.Header
		if h, err = files.Next(); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil || h.Typeflag != tar.TypeReg && h.Linkname == "" {
			continue
		}
		err = visit(path.Clean(h.Name), func() string {
			if h.Typeflag == tar.TypeLink {
				return digests[h.Linkname]
			}
			digests[h.Name] = volumefiles.Digest(io.MultiReader(strings.NewReader(h.Linkname), files))
			return digests[h.Name]
		})
	}
	return err
}
