package projectfolder

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"orch/internal/atomicfile"
)

// trashFor is how long replaced and deleted files are kept at least. Volumes stay in their trash for as long.
const trashFor = 48 * time.Hour

// trashTime is the layout of the names of the trash's folders, one for each delivery.
const trashTime = "2006-01-02T15-04-05.000Z"

// TrashDir returns the folder with the files that deliveries have replaced or deleted, as TIME/PATH.
func (f Folder) TrashDir() string { return filepath.Join(f.StateDir, "trash") }

// putInTrash keeps a file of the volume that is about to be replaced or deleted.
func (f Folder) putInTrash(name string, has file, now time.Time) error {
	target := filepath.Join(f.TrashDir(), now.UTC().Format(trashTime), name)
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return err
	}
	if has.IsLink {
		return os.Symlink(string(has.Content), target)
	}
	// A running task may have the file open. With a hard link, the trash also gets what it still writes there.
	if f.hardLink(name, target) == nil {
		return nil
	}
	// That fails if Docker's volumes are on another file system.
	return atomicfile.WriteFile(target, has.Content, 0o600)
}

// hardLink gives a file of the volume a second name outside it, without following a link that leads out of it.
func (f Folder) hardLink(name, target string) error {
	dir, err := f.Root.OpenFile(path.Dir(name), os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	return unix.Linkat(int(dir.Fd()), path.Base(name), unix.AT_FDCWD, target, 0)
}

// expireTrash deletes what has been in the trash for longer than trashFor.
func (f Folder) expireTrash(now time.Time) error {
	deliveries, err := os.ReadDir(f.TrashDir())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, delivery := range deliveries {
		at, err := time.Parse(trashTime, delivery.Name())
		if err != nil || now.Sub(at) <= trashFor {
			continue
		}
		if err := os.RemoveAll(filepath.Join(f.TrashDir(), delivery.Name())); err != nil {
			return err
		}
	}
	return nil
}
