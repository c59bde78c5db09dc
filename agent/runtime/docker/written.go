package docker

import (
	"archive/tar"
	"context"
	"errors"
	"io"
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
	if err != nil {
		return false, r.plain(err)
	}
	isProjectFolder := len(q.FileVersions) > 0 // otherwise the folder is a VOLUME that the image has filled
	if isProjectFolder && mayWriteAtExit(c.Config, q.Path) {
		return false, nil
	}
	given, err := r.givenDigests(ctx, c, q)
	if err != nil {
		return false, r.plain(err)
	}
	err = r.eachFile(ctx, c.ID, q.Path, func(name string, digest func() string) error {
		if isOnInnerMount(c.Mounts, q.Path, name) {
			return nil
		}
		// A file with an unknown name, which may be a large database, isn't read.
		if given[name] == nil || !slices.Contains(given[name], digest()) {
			return errWritten
		}
		return nil
	})
	if errors.Is(err, errWritten) {
		return false, nil
	}
	return err == nil, r.plain(err)
}

// givenDigests returns the digests of all the versions of files that Docker or orch may have put into the folder of a
// query, by name. The container's image only counts if the query lists no files.
func (r *Runtime) givenDigests(
	ctx context.Context, c container.InspectResponse, q *api.WrittenQuery,
) (map[string][]string, error) {
	var sources []volumefiles.Files
	if len(q.FileVersions) == 0 {
		image, err := r.imageFiles(ctx, c.Image, q.Path)
		if err != nil {
			return nil, err
		}
		sources = append(sources, image)
	}
	if i := slices.IndexFunc(c.Mounts, func(m container.MountPoint) bool { return m.Destination == q.Path }); i >= 0 {
		volume := c.Mounts[i].Name
		record, _ := r.readRecord(volume) // an earlier image may have filled the volume
		sources = append(sources, record.Base, r.projectFolder(volume, nil).Delivered())
	}
	given := map[string][]string{}
	for _, files := range sources {
		for name, f := range files {
			given[name] = append(given[name], f.Digest)
		}
	}
	for _, f := range q.FileVersions {
		given[f.Path] = append(given[f.Path], f.Digest)
	}
	return given, nil
}

// isOnInnerMount reports whether a file below a folder belongs to another mount inside that folder.
func isOnInnerMount(mounts []container.MountPoint, folder, name string) bool {
	return slices.ContainsFunc(mounts, func(m container.MountPoint) bool {
		return len(m.Destination) > len(folder) && strings.HasPrefix(path.Join(folder, name)+"/", m.Destination+"/")
	})
}

// mayWriteAtExit reports whether a folder is where a container's program would save its data: at a VOLUME or its
// working folder. A program that keeps its data in memory may write nothing there until it stops.
func mayWriteAtExit(c *container.Config, folder string) bool {
	if isAtOrBelow(folder, "/etc") {
		return false // it has settings, even if the image makes it a VOLUME or the working folder
	}
	if isAtOrBelow(c.WorkingDir, folder) {
		return true
	}
	for volume := range c.Volumes {
		if isAtOrBelow(volume, folder) || isAtOrBelow(folder, volume) {
			return true
		}
	}
	return false
}

func isAtOrBelow(name, folder string) bool {
	return strings.HasPrefix(name+"/", path.Clean(folder)+"/")
}

// imageFiles returns the files that an image has below one of its VOLUMEs.
func (r *Runtime) imageFiles(ctx context.Context, image, folder string) (volumefiles.Files, error) {
	name := chownerName(r.cfg.Cluster + "-" + shortID(image))
	unlock, err := r.busy.Lock(ctx, "owner "+name)
	if err != nil {
		return nil, err
	}
	defer unlock()
	all := volumefiles.Files{}
	anonymous := mount.Mount{Type: mount.TypeVolume, Target: folder} // Docker fills it from the image
	err = r.withMount(ctx, name, image, anonymous, func(id string) error {
		return r.eachFile(ctx, id, folder, func(name string, digest func() string) error {
			all[name] = volumefiles.File{Digest: digest()}
			return nil
		})
	})
	return all, err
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
	files := tar.NewReader(archive)
	for {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if h.Typeflag != tar.TypeReg && h.Linkname == "" {
			continue
		}
		digest := func() string {
			if h.Typeflag == tar.TypeLink {
				return digests[h.Linkname]
			}
			// A symbolic link only has a target, and a file only has content.
			digests[h.Name] = volumefiles.Digest(io.MultiReader(strings.NewReader(h.Linkname), files))
			return digests[h.Name]
		}
		if err := visit(path.Clean(h.Name), digest); err != nil {
			return err
		}
	}
}
