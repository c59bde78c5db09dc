package taskfiles

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"orch/engine/api"
)

// Rewrite replaces the content of those of a task's files that have on_change. files are in the order that Write got.
// A mount of a file would not see another one renamed over it, so they are overwritten: a reader at that moment may get
// parts of both contents.
func (d *Dir) Rewrite(id string, files []*api.TaskFile) error {
	return d.RewriteWith(id, files, Overwrite)
}

// RewriteWith is like Rewrite, but calls overwrite for each file.
func (d *Dir) RewriteWith(id string, files []*api.TaskFile, overwrite func(path string, f *api.TaskFile) error) error {
	if !d.Has(id) {
		return nil // Write is still to come
	}
	for i, f := range files {
		if f.OnChange == "" {
			continue
		}
		if err := overwrite(filepath.Join(d.Of(id), place(files, i)), f); err != nil {
			return fmt.Errorf("cannot write file %q of task %q: %w", f.Name, id, err)
		}
	}
	return nil
}

// Overwrite gives the file at path the content of f, unless it has it already. The agent must be root or own the file.
func Overwrite(path string, f *api.TaskFile) error {
	// The folder may belong to the task's user, who must not lead root to another file.
	old, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer old.Close()
	info, err := old.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return errors.Join(err, errors.New("it is not a regular file"))
	}
	current, err := io.ReadAll(io.LimitReader(old, int64(len(f.Content))+1)) // one more byte reveals a longer file
	if err != nil || bytes.Equal(current, f.Content) {
		return err
	}
	// Without root, a read-only file can't be opened for writing. It is opened again through its descriptor, because
	// its path may lead elsewhere by now.
	if err := old.Chmod(info.Mode() | 0o200); err != nil {
		return err
	}
	file, err := os.OpenFile(fmt.Sprintf("/proc/self/fd/%d", old.Fd()), os.O_WRONLY, 0)
	if err == nil {
		err = errors.Join(Fill(file, f.Content), file.Close())
	}
	return errors.Join(err, old.Chmod(info.Mode()))
}

// Fill replaces the content of a file that was just opened. The file is never empty in between.
func Fill(file *os.File, content []byte) error {
	_, err := file.Write(content)
	return errors.Join(err, file.Truncate(int64(len(content))))
}
