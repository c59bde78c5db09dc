package docker

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/mount"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// An agent that isn't root can't give a file to another user, but Docker can. When it extracts a hard link from an
// archive, it applies the entry's owner and mode to the linked file (createTarFile in archive.go of moby/go-archive).
// The file keeps its inode, so mounts of it stay valid, and Docker maps the ids if it uses a user namespace.

// rewriteTimeout limits the calls to Docker for new content in a task's files.
const rewriteTimeout = 30 * time.Second

// chmod sets the mode of a file in a task's folder, and gives the file to the task's user.
type chmod func(file string, mode fs.FileMode) error

// needsOwner reports whether it matters to a task who owns a file.
func needsOwner(f *api.TaskFile) bool { return f.Writable || isPrivate(f) }

// isPrivate reports whether the permissions to read and execute a file depend on the user.
func isPrivate(f *api.TaskFile) bool {
	if f.IsLink || f.IsFolder {
		return false
	}
	const allRead, allReadAndExecute = 0o444, 0o555
	mode := taskfiles.Mode(f) & allReadAndExecute
	return mode != allRead && mode != allReadAndExecute
}

// handOver makes Docker give a task's files, which are at paths, to its user, as far as that matters.
func (r *Runtime) handOver(ctx context.Context, t *task.Task, container string, paths []string) error {
	if !slices.ContainsFunc(t.Files, needsOwner) {
		return nil
	}
	return r.withChmod(ctx, t.ID, container, r.files.Of(t.ID), func(set chmod) error {
		for i, f := range t.Files {
			if !needsOwner(f) {
				continue
			}
			if err := set(paths[i], taskfiles.Mode(f)); err != nil {
				return fmt.Errorf("cannot give file %q to the task's user: %w", f.Name, err)
			}
		}
		return nil
	})
}

// keepForRoot stands in for handOver with Podman, where an archive can't change the owner of a mount. The private file
// f stays the agent's, so only root in the container can read it.
func (r *Runtime) keepForRoot(
	ctx context.Context, t *task.Task, container string, f *api.TaskFile, daemon traits,
) error {
	uid, _, err := r.resolveUser(ctx, container, r.user(t))
	if err != nil {
		return err
	}
	isAgentsUser := uid == os.Geteuid() && !daemon.remapped
	if uid == 0 || isAgentsUser {
		return nil // the task can read the file as it is
	}
	return fmt.Errorf("cannot give file %q with mode %#o to user %d, as that needs root with Podman: "+
		"leave its mode out, or use Docker Engine", f.Name, taskfiles.Mode(f), uid)
}

// Rewrite implements worker.Runtime.
func (r *Runtime) Rewrite(id string, files []*api.TaskFile) error {
	ctx, cancel := context.WithTimeout(context.Background(), rewriteTimeout)
	defer cancel()
	return r.files.RewriteWith(id, files, func(file string, f *api.TaskFile) error {
		if os.Geteuid() == 0 || taskfiles.IsOwn(file) {
			return taskfiles.Overwrite(file, f)
		}
		container := containerName(r.cfg.Cluster, id)
		return r.plain(r.withChmod(ctx, id, container, filepath.Dir(file), func(set chmod) error {
			return overwriteGiven(file, f, set)
		}))
	})
}

// overwriteGiven replaces the content of a file that belongs to the task's user. The file is writable for everyone
// just long enough to open it. Only the agent can use that: the folder is private and the task's mount is read-only.
func overwriteGiven(file string, f *api.TaskFile, set chmod) error {
	if err := set(file, taskfiles.Mode(f)|0o022); err != nil {
		return err
	}
	open, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err == nil {
		defer open.Close()
	}
	// The mode is restored even if the file couldn't be opened.
	if err := errors.Join(err, set(file, taskfiles.Mode(f))); err != nil {
		return err
	}
	return taskfiles.Fill(open, f.Content)
}

// withChmod calls use with a chmod for dir, the folder of the files of the task id, whose container exists.
func (r *Runtime) withChmod(ctx context.Context, id, container, dir string, use func(chmod) error) error {
	info, err := r.docker().ContainerInspect(ctx, container)
	if err != nil {
		return err
	}
	uid, gid, err := r.resolveUser(ctx, container, info.Config.User)
	if err != nil {
		return err
	}
	const target, link = "orch-files", "link"
	m := mount.Mount{Type: mount.TypeBind, Source: dir, Target: "/" + target}
	return r.withMount(ctx, handoverName(r.cfg.Cluster, id), info.Image, m, func(helper string) error {
		return use(func(file string, mode fs.FileMode) error {
			err := r.unpack(ctx, helper, &tar.Header{
				Typeflag: tar.TypeLink, Name: path.Join(target, link), Linkname: target + strings.TrimPrefix(file, dir),
				Uid: uid, Gid: gid, Mode: int64(mode), ModTime: time.Now(),
			})
			if err != nil {
				return err
			}
			return os.Remove(filepath.Join(dir, link)) // which also proves that Docker has reached this folder
		})
	})
}

// mayHaveHandedOver reports whether handOver is how files get their owner on this node, as far as is known.
func (r *Runtime) mayHaveHandedOver() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.knownTraits.canChown()
}

// canChown reports whether the agent itself can give a file to a user of a container.
func (t traits) canChown() bool { return os.Geteuid() == 0 && !t.remapped }

// handoverName names the container in which the files of a task get their owner.
func handoverName(cluster, id string) string { return containerName(cluster, id) + "-files" }
