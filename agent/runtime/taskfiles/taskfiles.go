// Package taskfiles stores the secrets and configs of a node's tasks as files on
// tmpfs, in a private folder for each task, from where runtimes mount them. So
// secrets never reach a disk, and other users of the host can't read them whatever
// their mode is. Calls for different tasks may run concurrently; calls for the same
// task must not overlap.
package taskfiles

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"orch/engine/api"
)

// Dir is a folder on tmpfs with a subfolder for each task.
type Dir struct{ root string }

// Open creates root and returns its Dir. It fails if root is not on tmpfs. The mode
// is 0711: tasks with other users can reach their files but not list the folder. An
// empty root means /run/orch/<cluster> or, if /run is not a writable tmpfs,
// /dev/shm/orch-<cluster>.
func Open(root, cluster string) (*Dir, error) {
	if root == "" {
		root, _ = defaultFolders(cluster)
	}
	if err := os.MkdirAll(root, 0o711); err != nil {
		return nil, fmt.Errorf("cannot create the folder for secrets: %w", err)
	}
	if !onTmpfs(root) {
		return nil, fmt.Errorf("cannot store secrets in %q: it is not on tmpfs, so they would reach a disk; "+
			"use a folder under /dev/shm or /run", root)
	}
	if !IsOwn(root) { // anyone can create a folder in /dev/shm, and its owner could swap those of tasks
		return nil, fmt.Errorf("cannot store secrets in %q: it belongs to another user; remove it", root)
	}
	return &Dir{root}, nil
}

// defaultFolders returns the root for a cluster's files, and the topmost folder of orch on the way there.
func defaultFolders(cluster string) (root, top string) {
	if onTmpfs("/run") && unix.Access("/run", unix.W_OK) == nil {
		return "/run/orch/" + FolderName(cluster), "/run/orch"
	}
	root = "/dev/shm/orch-" + FolderName(cluster)
	return root, root
}

// IsOwn reports whether path exists and belongs to the agent's user.
func IsOwn(path string) bool {
	var st unix.Stat_t
	return unix.Lstat(path, &st) == nil && int(st.Uid) == os.Geteuid()
}

func onTmpfs(path string) bool {
	var st unix.Statfs_t
	return unix.Statfs(path, &st) == nil && (int64(st.Type) == unix.TMPFS_MAGIC || int64(st.Type) == unix.RAMFS_MAGIC)
}

// FolderName returns a readable path element for an id such as "tick/influxdb.1#3".
// Six digits of a hash make it unique.
func FolderName(id string) string {
	sum := sha256.Sum256([]byte(id))
	return fmt.Sprintf("%s-%x", strings.NewReplacer("/", "-", "#", "-").Replace(id), sum[:3])
}

// Write writes the files of the task id and returns their paths in the order of
// files. The files and their folder belong to uid and gid. If the task has files
// already, Write keeps them: a container may have them mounted.
func (d *Dir) Write(id string, uid, gid int, files []*api.TaskFile) ([]string, error) {
	if len(files) == 0 {
		return nil, nil
	}
	dir := d.Of(id)
	paths := make([]string, len(files))
	for i := range files {
		paths[i] = filepath.Join(dir, place(files, i))
	}
	if _, err := os.Stat(dir); err == nil {
		return paths, nil
	}
	fresh := dir + ".new" // renamed when complete
	if err := os.RemoveAll(fresh); err != nil {
		return nil, err
	}
	if err := os.Mkdir(fresh, 0o700); err != nil {
		return nil, fmt.Errorf("cannot write the files of task %q: %w", id, err)
	}
	if err := writeAll(fresh, files, uid, gid); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot write the files of task %q: %w", id, err), os.RemoveAll(fresh))
	}
	return paths, os.Rename(fresh, dir)
}

func writeAll(dir string, files []*api.TaskFile, uid, gid int) error {
	root, err := os.OpenRoot(dir) // no link among the files can lead out of it
	if err != nil {
		return err
	}
	defer root.Close()
	for i, f := range files {
		if err := write(root, place(files, i), f, uid, gid); err != nil {
			return fmt.Errorf("%q: %w", f.Name, err)
		}
	}
	return chown(root, ".", uid, gid)
}

// write creates a file, a link or a folder. Folders stay the agent's, so that it can delete them.
func write(root *os.Root, name string, f *api.TaskFile, uid, gid int) error {
	if f.IsFolder {
		return makeFolders(root, name)
	}
	if err := makeFolders(root, path.Dir(name)); err != nil {
		return err
	}
	if f.IsLink {
		return errors.Join(root.Symlink(string(f.Content), name), chown(root, name, uid, gid))
	}
	if err := root.WriteFile(name, f.Content, 0o600); err != nil {
		return err
	}
	if err := chown(root, name, uid, gid); err != nil {
		return err
	}
	return root.Chmod(name, Mode(f))
}

// folderMode has the permissions of a folder that declares none.
const folderMode = 0o755

// Mode returns the permissions of a file. Mode 0 stands for 0400 for a secret and 0444 for a config.
func Mode(f *api.TaskFile) fs.FileMode {
	switch mode := fs.FileMode(f.Mode & 0o777); {
	case mode != 0:
		return mode
	case f.IsFolder:
		return folderMode
	case f.Secret:
		return 0o400
	}
	return 0o444
}

func chown(root *os.Root, name string, uid, gid int) error {
	if uid == os.Geteuid() && gid == os.Getegid() {
		return nil
	}
	return root.Lchown(name, uid, gid)
}

// Of returns the folder that has a task's files.
func (d *Dir) Of(id string) string { return filepath.Join(d.root, FolderName(id)) }

// Has reports whether a task's files have been written.
func (d *Dir) Has(id string) bool {
	_, err := os.Stat(d.Of(id))
	return !errors.Is(err, fs.ErrNotExist)
}

// Remove deletes a task's files, if it has any.
func (d *Dir) Remove(id string) error {
	dir := d.Of(id)
	return errors.Join(os.RemoveAll(dir), os.RemoveAll(dir+".new"))
}

// DefaultPath returns the path in the task of a file that declares none:
// /run/secrets/NAME for a secret, /NAME for a config.
func DefaultPath(f *api.TaskFile) string {
	if f.Secret {
		return "/run/secrets/" + f.Name
	}
	return "/" + f.Name
}

// Path returns the path of a file in its task.
func Path(f *api.TaskFile) string {
	return cmp.Or(f.Path, DefaultPath(f))
}
