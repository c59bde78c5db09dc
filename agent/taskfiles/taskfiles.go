// Package taskfiles stores the secrets and configs of a node's tasks as files on
// tmpfs, in a private folder for each task, from where runtimes mount them. So
// secrets never reach a disk. Calls for different tasks may run concurrently; calls
// for the same task must not overlap.
package taskfiles

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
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
		root = "/dev/shm/orch-" + FolderName(cluster)
		if onTmpfs("/run") && unix.Access("/run", unix.W_OK) == nil {
			root = "/run/orch/" + FolderName(cluster)
		}
	}
	if err := os.MkdirAll(root, 0o711); err != nil {
		return nil, fmt.Errorf("cannot create the folder for secrets: %w", err)
	}
	if !onTmpfs(root) {
		return nil, fmt.Errorf("cannot store secrets in %q: it is not on tmpfs, so they would reach a disk; "+
			"use a folder under /dev/shm or /run", root)
	}
	return &Dir{root}, nil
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
// files. The files belong to uid and gid and have their declared mode; mode 0 means
// 0400 for a secret and 0444 for a config. If the task has files already, Write keeps
// them: a container may have them mounted.
func (d *Dir) Write(id string, uid, gid int, files []*api.TaskFile) ([]string, error) {
	if len(files) == 0 {
		return nil, nil
	}
	dir := filepath.Join(d.root, FolderName(id))
	paths := make([]string, len(files))
	for i := range files {
		paths[i] = filepath.Join(dir, strconv.Itoa(i))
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
	for i, f := range files {
		if err := write(filepath.Join(fresh, strconv.Itoa(i)), f, uid, gid); err != nil {
			err = fmt.Errorf("cannot write file %q of task %q: %w", f.Name, id, err)
			return nil, errors.Join(err, os.RemoveAll(fresh))
		}
	}
	if err := chown(fresh, uid, gid); err != nil {
		return nil, errors.Join(err, os.RemoveAll(fresh))
	}
	return paths, os.Rename(fresh, dir)
}

func write(path string, f *api.TaskFile, uid, gid int) error {
	if err := os.WriteFile(path, f.Content, 0o600); err != nil {
		return err
	}
	if err := chown(path, uid, gid); err != nil {
		return err
	}
	mode := fs.FileMode(f.Mode & 0o777)
	if mode == 0 && f.Secret {
		mode = 0o400
	} else if mode == 0 {
		mode = 0o444
	}
	return os.Chmod(path, mode)
}

// Rewrite replaces the content of those of a task's files that have on_change. files are in the order that Write got.
// A mount of a file would not see another one renamed over it, so they are overwritten: a reader at that moment may get
// parts of both contents.
func (d *Dir) Rewrite(id string, files []*api.TaskFile) error {
	dir := filepath.Join(d.root, FolderName(id))
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return nil // Write is still to come
	}
	for i, f := range files {
		if f.OnChange == "" {
			continue
		}
		if err := overwrite(filepath.Join(dir, strconv.Itoa(i)), f.Content); err != nil {
			return fmt.Errorf("cannot write file %q of task %q: %w", f.Name, id, err)
		}
	}
	return nil
}

func overwrite(path string, content []byte) error {
	// The folder belongs to the task's user, who must not lead root to another file.
	old, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer old.Close()
	info, err := old.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return errors.Join(err, errors.New("it is not a regular file"))
	}
	if was, err := io.ReadAll(io.LimitReader(old, int64(len(content))+1)); err != nil || bytes.Equal(was, content) {
		return err
	}
	if err := old.Chmod(info.Mode() | 0o200); err != nil {
		return err
	}
	f, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", old.Fd()), os.O_WRONLY, 0)
	if err == nil {
		_, err = f.Write(content)
		err = errors.Join(err, f.Truncate(int64(len(content))), f.Close())
	}
	return errors.Join(err, old.Chmod(info.Mode()))
}

func chown(path string, uid, gid int) error {
	if uid == os.Geteuid() && gid == os.Getegid() {
		return nil
	}
	return os.Chown(path, uid, gid)
}

// Chown changes the owner of a task's files.
func (d *Dir) Chown(id string, uid, gid int) error {
	return filepath.WalkDir(filepath.Join(d.root, FolderName(id)), func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return chown(path, uid, gid)
	})
}

// Remove deletes a task's files, if it has any.
func (d *Dir) Remove(id string) error {
	dir := filepath.Join(d.root, FolderName(id))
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
	if f.Path != "" {
		return f.Path
	}
	return DefaultPath(f)
}
