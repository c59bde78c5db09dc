package docker

import (
	"archive/tar"
	"bufio"
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"

	"orch/agent/task"
	"orch/engine/api"
)

// user returns the task's user: that of its spec, or else that of its image.
func (r *Runtime) user(t *task.Task) string {
	if t.Spec.User != "" {
		return t.Spec.User
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.images[t.Spec.Image].user
}

// parseUser parses "uid[:gid]". ok is false if user is a name, which only the image's
// /etc/passwd can resolve.
func parseUser(user string) (uid, gid int, ok bool) {
	if user == "" {
		return os.Geteuid(), os.Getegid(), true
	}
	uid, gid, err := api.Owner(user)
	return uid, gid, err == nil
}

// writeFiles writes the task's files and returns their paths.
func (r *Runtime) writeFiles(t *task.Task) ([]string, error) {
	uid, gid, ok := parseUser(r.user(t))
	if !ok {
		uid, gid = os.Geteuid(), os.Getegid() // until giveFiles changes it
	}
	return r.files.Write(t.ID, uid, gid, t.Files)
}

// Rewrite implements worker.Runtime.
func (r *Runtime) Rewrite(id string, files []*api.TaskFile) error { return r.files.Rewrite(id, files) }

// giveFiles changes the owner of the task's files to its user if that is a name. The
// created container has the /etc/passwd to resolve it.
func (r *Runtime) giveFiles(ctx context.Context, t *task.Task, container string) error {
	user := r.user(t)
	if _, _, numeric := parseUser(user); numeric || len(t.Files) == 0 {
		return nil
	}
	name, group, _ := strings.Cut(user, ":")
	entry, err := r.lookup(ctx, container, "/etc/passwd", name)
	if err != nil {
		return err
	}
	if group != "" {
		g, err := r.lookup(ctx, container, "/etc/group", group)
		if err != nil {
			return err
		}
		entry[3] = g[2]
	}
	uid, err1 := strconv.Atoi(entry[2])
	gid, err2 := strconv.Atoi(entry[3])
	if err1 != nil || err2 != nil {
		return fmt.Errorf("image %q has an invalid passwd entry for user %q", t.Spec.Image, name)
	}
	return r.files.Chown(t.ID, uid, gid)
}

// lookup returns the entry for a name in the passwd or group file of a container. A
// number is returned as its own entry. The result has at least four fields.
func (r *Runtime) lookup(ctx context.Context, container, file, name string) ([]string, error) {
	none := fmt.Errorf("the image's %s has no %q", file, name)
	if _, err := strconv.Atoi(name); err == nil {
		return []string{name, "", name, "0"}, nil
	}
	body, _, err := r.docker.CopyFromContainer(ctx, container, file)
	if absent(err) {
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
