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

	"golang.org/x/sys/unix"

	"orch/engine/api"
	"orch/internal/atomicfile"
)

// A writable config belongs to a slot, and not to one task. The slot has a hard link to it, and so has each of its
// tasks, which lets an old and a new task see each other's writes. Once the file differs from what was declared, it is
// also saved on a disk, for after a reboot. A config that is declared with another content is another file.

// Slot is the writable configs of a slot's tasks. It needs root, because the tasks' users own those files.
type Slot struct {
	tasks *Dir
	live  string // folder on tmpfs
	saved string // folder on a disk
}

// Slot returns the files of the slot with an id. They are saved in a subfolder of disk.
func (d *Dir) Slot(id, disk string) Slot {
	return Slot{tasks: d, live: d.Of(id), saved: filepath.Join(disk, FolderName(id))}
}

func nameInSlot(f *api.TaskFile) string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%s\x00%s", Path(f), f.Content)))
}

// Share gives the slot's files to a task that has its own files, and is yet to start.
func (s Slot) Share(task string, files []*api.TaskFile) error {
	for i, f := range files {
		if !f.Writable {
			continue
		}
		if err := s.share(filepath.Join(s.tasks.Of(task), place(files, i)), f); err != nil {
			return fmt.Errorf("cannot keep the changes to file %q: %w", f.Name, err)
		}
	}
	return nil
}

func (s Slot) share(own string, f *api.TaskFile) error {
	live := filepath.Join(s.live, nameInSlot(f))
	if _, err := os.Stat(live); errors.Is(err, fs.ErrNotExist) {
		if err := restore(own, filepath.Join(s.saved, nameInSlot(f))); err != nil {
			return err
		}
		return s.adopt(own, live)
	}
	if err := os.Remove(own); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return errors.Join(os.Link(live, own), os.Chmod(own, Mode(f)))
}

// restore gives a file the content of its saved copy, if there is one.
func restore(file, saved string) error {
	content, err := os.ReadFile(saved)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return Overwrite(file, &api.TaskFile{Content: content})
}

// adopt makes a task's file the slot's, unless the slot has one.
func (s Slot) adopt(own, live string) error {
	if err := os.MkdirAll(s.live, 0o700); err != nil {
		return err
	}
	if err := os.Link(own, live); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

// Save saves the changes to the files of a task that has started, and returns the paths in the task of those that
// differ from their declaration, also if it fails to save them.
func (s Slot) Save(task string, files []*api.TaskFile) (written []string, _ error) {
	var failures []error
	for i, f := range files {
		if !f.Writable {
			continue
		}
		isWritten, err := s.save(filepath.Join(s.tasks.Of(task), place(files, i)), f)
		if err != nil {
			failures = append(failures, fmt.Errorf("cannot save the changes to file %q: %w", f.Name, err))
		}
		if isWritten {
			written = append(written, Path(f))
		}
	}
	return written, errors.Join(failures...)
}

func (s Slot) save(own string, f *api.TaskFile) (isWritten bool, err error) {
	file, err := os.OpenFile(own, os.O_RDONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return false, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return false, err
	}
	// A task that an earlier agent has started has yet to give its file to the slot.
	if err := s.adopt(own, filepath.Join(s.live, nameInSlot(f))); err != nil {
		return false, err
	}
	saved := filepath.Join(s.saved, nameInSlot(f))
	if last, err := os.Stat(saved); err == nil && last.Size() == info.Size() && last.ModTime().Equal(info.ModTime()) {
		return true, nil
	}
	start, err := io.ReadAll(io.LimitReader(file, int64(len(f.Content))+1)) // one more byte reveals a longer file
	if err != nil {
		return false, err
	}
	if bytes.Equal(start, f.Content) {
		return false, os.RemoveAll(saved)
	}
	if err := os.MkdirAll(s.saved, 0o700); err != nil {
		return true, err
	}
	err = atomicfile.Write(saved, 0o600, func(w io.Writer) error {
		_, err := io.Copy(w, io.MultiReader(bytes.NewReader(start), file))
		return err
	})
	return true, errors.Join(err, os.Chtimes(saved, info.ModTime(), info.ModTime()))
}

// Release frees the memory of the files that no task has any more. It must not run beside Share.
func (s Slot) Release() {
	entries, _ := os.ReadDir(s.live) // most slots have no such folder
	for _, entry := range entries {
		file := filepath.Join(s.live, entry.Name())
		var st unix.Stat_t
		if unix.Lstat(file, &st) == nil && st.Nlink == 1 {
			_ = os.Remove(file) // Remove tries again
		}
	}
	if len(entries) > 0 {
		_ = os.Remove(s.live) // this fails unless it is empty
	}
}

// Remove deletes the files of a slot that no longer has any task on the node.
func (s Slot) Remove() error { return errors.Join(os.RemoveAll(s.live), os.RemoveAll(s.saved)) }
