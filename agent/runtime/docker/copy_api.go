package docker

import (
	"archive/tar"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"orch/agent/task"
	"orch/agent/tunnel/taskcopy"
	"orch/engine/api"
)

// archiveAPI copies with the calls that `docker cp` uses, for an agent that can't enter the container itself.
type archiveAPI struct {
	*Runtime
	info container.InspectResponse
}

// isHidden reports whether a path is on a file system that only exists while the container runs. Docker would read and
// write the folder beneath it.
func (a archiveAPI) isHidden(ctx context.Context, name string) bool {
	hidden := slices.AppendSeq([]string{"/proc", "/sys", "/dev"}, maps.Keys(a.info.HostConfig.Tmpfs))
	for _, m := range a.info.Mounts {
		if m.Type == mount.TypeTmpfs {
			hidden = append(hidden, m.Destination)
		}
	}
	resolved := a.resolveLinks(ctx, name)
	return slices.ContainsFunc(hidden, func(dir string) bool { return isAtOrBelow(resolved, dir) })
}

// resolveLinks follows the links in each part of a path, such as the one from /var/run to /run. Parts that don't exist
// stay as they are.
func (a archiveAPI) resolveLinks(ctx context.Context, name string) string {
	resolved := "/"
	for part := range strings.SplitSeq(strings.Trim(name, "/"), "/") {
		resolved = path.Join(resolved, part)
		stat, err := a.docker().ContainerStatPath(ctx, a.info.ID, resolved)
		if err == nil && stat.Mode&fs.ModeSymlink != 0 {
			resolved = stat.LinkTarget
		}
	}
	return resolved
}

// do carries out c.Copy in the task with this id. Where Docker can't see the files, it runs c.Argv instead.
func (a archiveAPI) do(ctx context.Context, id string, c task.Command, in *taskcopy.Container) (int, error) {
	step, path := c.Copy, taskcopy.Join(in.Workdir, c.Copy.Path)
	if c.Stdin != nil {
		// Docker and tar overwrite files in place. So they only get a complete archive, and aren't interrupted.
		defer c.Stdin.Close()
		archive, err := spool(c.Stdin, taskcopy.Owners{Keep: step.KeepOwners, All: &in.User})
		if err != nil {
			return -1, err
		}
		defer archive.Close()
		ctx = context.WithoutCancel(ctx)
		c.Stdin = archive
	}
	switch {
	case a.isHidden(ctx, path):
		c.Copy = nil // c.Argv does the same with the image's own programs
		return a.Exec(ctx, id, &c)
	case step.Step == api.TunnelCopy_STEP_STAT:
		target, err := a.stat(ctx, path)
		if err != nil {
			return -1, err
		}
		return 0, json.NewEncoder(c.Stdout).Encode(target)
	case step.Step == api.TunnelCopy_STEP_PACK:
		return 0, a.get(ctx, c.Stdout, path, step.FollowLink)
	case step.Step == api.TunnelCopy_STEP_UNPACK && c.Stdin != nil:
		return 0, a.put(ctx, c.Stdin, path)
	}
	return -1, taskcopy.ErrUnknownStep
}

// stat is like taskcopy.Stat.
func (a archiveAPI) stat(ctx context.Context, path string) (taskcopy.Target, error) {
	stat, err := a.docker().ContainerStatPath(ctx, a.info.ID, path)
	if err == nil && stat.Mode&fs.ModeSymlink != 0 {
		path = stat.LinkTarget // Docker has followed all links
		stat, err = a.docker().ContainerStatPath(ctx, a.info.ID, path)
	}
	switch {
	case isNotFound(err):
		return taskcopy.Target{Path: path, Kind: taskcopy.Missing}, nil
	case err != nil:
		return taskcopy.Target{}, fmt.Errorf("%s: %w", path, a.plain(err))
	}
	return taskcopy.Target{Path: path, Kind: taskcopy.KindOf(stat.Mode)}, nil
}

// get writes an archive of a file or folder. With follow, a link's target is archived under the link's name.
func (a archiveAPI) get(ctx context.Context, w io.Writer, path string, follow bool) error {
	_, name := taskcopy.Split(path)
	if follow {
		target, err := a.stat(ctx, path)
		if err != nil {
			return err
		}
		path = target.Path
	}
	archive, _, err := a.docker().CopyFromContainer(ctx, a.info.ID, path)
	if isNotFound(err) {
		return fmt.Errorf("%s: no such file or directory", path)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, a.plain(err))
	}
	defer archive.Close()
	top := "" // the name of the first entry, which is the file or folder that is copied
	return taskcopy.Rewrite(w, archive, func(h *tar.Header) error {
		if top == "" {
			top = h.Name
		}
		err := taskcopy.Rebase(h, top, name)
		h.Name = taskcopy.Dotted(h.Name)
		if h.Typeflag == tar.TypeLink {
			h.Linkname = taskcopy.Dotted(h.Linkname)
		}
		return err
	})
}

// put extracts an archive into a folder.
func (a archiveAPI) put(ctx context.Context, r io.Reader, dir string) error {
	if target, err := a.stat(ctx, dir); err != nil {
		return err
	} else if target.Kind != taskcopy.Folder {
		return fmt.Errorf("there is no folder %s: create it first", dir)
	}
	return a.plain(a.docker().CopyToContainer(ctx, a.info.ID, dir, r, container.CopyToContainerOptions{}))
}

// spool keeps an archive in a file without a name, with its final owners. It fails unless the archive is complete.
func spool(r io.Reader, owners taskcopy.Owners) (*os.File, error) {
	f, err := os.CreateTemp("", "orch-cp-")
	if err != nil {
		return nil, fmt.Errorf("cannot keep the archive on the node: %w", err)
	}
	os.Remove(f.Name())
	err = taskcopy.Rewrite(f, r, func(h *tar.Header) error {
		o := owners.Of(h)
		setEntryOwner(h, o.UID, o.GID)
		return nil
	})
	if err == nil {
		_, err = f.Seek(0, io.SeekStart)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
