package docker

import (
	"archive/tar"
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/mount"

	"orch/agent/runtime/taskfiles"
	"orch/agent/task"
	"orch/engine/api"
)

// user returns the task's user: that of its spec, or else that of its image.
func (r *Runtime) user(t *task.Task) string {
	if t.Spec.User != "" {
		return t.Spec.User
	}
	image, _ := r.cachedImage(t.Spec.Image)
	return image.user
}

// writeFiles writes the task's files and returns their paths. They belong to the agent until giveFiles changes that.
// Their folder stays the agent's, so a user of the host with the same id as the task's user can't read them.
func (r *Runtime) writeFiles(t *task.Task) ([]string, error) {
	return r.files.Write(t.ID, os.Geteuid(), os.Getegid(), t.Files)
}

// addFiles mounts the task's files, which are at paths. With SELinux, Docker has to label them for this container,
// which only its older syntax for mounts can request. The paths of bind() are never labelled: the host may need theirs.
func addFiles(q *request, t *task.Task, paths []string, daemon traits) error {
	mounts := taskfiles.Mounts(t.Files, paths)
	for _, m := range mounts {
		switch f, target := m.File, m.Target; {
		case !daemon.selinux:
			q.host.Mounts = append(q.host.Mounts,
				mount.Mount{Type: mount.TypeBind, Source: m.Source, Target: target, ReadOnly: !f.Writable})
		case strings.Contains(target, ":"):
			return fmt.Errorf("cannot label file %q for SELinux, as its path %q has a colon: choose another path",
				f.Name, target)
		case f.Writable: // the slot's other tasks have the same file, so its label must not be private
			q.host.Binds = append(q.host.Binds, m.Source+":"+target+":rw,z")
		default:
			q.host.Binds = append(q.host.Binds, m.Source+":"+target+":ro,Z")
		}
	}
	return taskfiles.AddMountPoints(mounts, t.Spec.Mounts)
}

// labelScratch has Docker label the writable binds of a scratch task for SELinux, as it does volumes. They are all
// folders of orch.
func labelScratch(q *request) {
	var unlabelled []mount.Mount
	for _, m := range q.host.Mounts {
		isWritableBind := m.Type == mount.TypeBind && !m.ReadOnly
		// Only the older syntax can request a label, and it can't express a colon.
		if isWritableBind && !strings.Contains(m.Source+m.Target, ":") {
			q.host.Binds = append(q.host.Binds, m.Source+":"+m.Target+":rw,z")
		} else {
			unlabelled = append(unlabelled, m)
		}
	}
	q.host.Mounts = unlabelled
}

// explainMount adds a hint to an error of Docker Desktop about one of a task's files, which are in dir.
func explainMount(err error, dir string, daemon traits) error {
	if !daemon.desktop || !strings.Contains(err.Error(), dir) {
		return err
	}
	return fmt.Errorf("secrets and configs are in %s, which Docker Desktop can't see: share it under Settings > "+
		"Resources > File sharing, or use Docker Engine: %w", filepath.Dir(dir), err)
}

// giveFiles makes the task's user the owner of its files, which are at paths. The created container has the
// /etc/passwd to resolve a name.
func (r *Runtime) giveFiles(ctx context.Context, t *task.Task, container string, paths []string, daemon traits) error {
	if len(t.Files) == 0 {
		return nil
	}
	if !daemon.canChown() {
		if !daemon.podman {
			return r.handOver(ctx, t, container, paths)
		}
		if i := slices.IndexFunc(t.Files, isPrivate); i >= 0 {
			return r.keepForRoot(ctx, t, container, t.Files[i], daemon)
		}
		return nil
	}
	uid, gid, err := r.resolveUser(ctx, container, r.user(t))
	if err != nil {
		return err
	}
	// After the task's own files, paths has those that the runtime adds, such as resolv.conf.
	for i, path := range paths {
		if i < len(t.Files) && t.Files[i].IsFolder {
			continue
		}
		if err := os.Lchown(path, uid, gid); err != nil {
			return err
		}
	}
	return nil
}

// These are the positions of the ids in the lines of /etc/passwd and /etc/group.
const (
	passwdUID = 2
	passwdGID = 3
	groupGID  = 2
)

// resolveUser returns the ids that "user[:group]" has in a container.
func (r *Runtime) resolveUser(ctx context.Context, container, user string) (uid, gid int, err error) {
	if uid, gid, err := api.Owner(cmp.Or(user, "0")); err == nil {
		return uid, gid, nil
	}
	name, group, _ := strings.Cut(user, ":")
	entry, err := r.lookup(ctx, container, "/etc/passwd", name)
	if err != nil {
		return 0, 0, err
	}
	if group != "" {
		g, err := r.lookup(ctx, container, "/etc/group", group)
		if err != nil {
			return 0, 0, err
		}
		entry[passwdGID] = g[groupGID]
	}
	uid, err1 := strconv.Atoi(entry[passwdUID])
	gid, err2 := strconv.Atoi(entry[passwdGID])
	if err1 != nil || err2 != nil {
		return 0, 0, fmt.Errorf("the image has an invalid passwd entry for user %q", name)
	}
	return uid, gid, nil
}

// errUnknownName is the middle of the error for a user or group that an image lacks.
var errUnknownName = errors.New("has no")

// lookup returns the entry for a name in the passwd or group file of a container. A
// number is returned as its own entry. The result has at least four fields.
func (r *Runtime) lookup(ctx context.Context, container, file, name string) ([]string, error) {
	none := fmt.Errorf("the image's %s %w %q", file, errUnknownName, name)
	if _, err := strconv.Atoi(name); err == nil {
		return []string{name, "", name, "0"}, nil
	}
	body, _, err := r.docker().CopyFromContainer(ctx, container, file)
	if isNotFound(err) {
		return nil, none
	}
	if err != nil {
		return nil, err
	}
	defer body.Close()
	content := tar.NewReader(body)
	if _, err := content.Next(); err != nil {
		return nil, err
	}
	for lines := bufio.NewScanner(content); lines.Scan(); {
		if fields := strings.Split(lines.Text(), ":"); len(fields) >= 4 && fields[0] == name {
			return fields, nil
		}
	}
	return nil, none
}
