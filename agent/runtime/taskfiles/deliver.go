package taskfiles

import (
	"errors"
	"os"
	"path"
	"syscall"

	"orch/engine/api"
)

// TemporaryName is the name under which Deliver writes a file, before it renames it.
const TemporaryName = ".orch-new"

// Deliver gives a path of a volume what files has there, or removes it; files is from VolumeFiles. A task that reads it
// meanwhile sees the old or the new content. A file keeps its owner, and a new one gets the owner of its folder.
//
// Missing parent folders are created, but nothing that is in their way is removed, so the caller must deliver deletions
// first. If the file "conf" becomes a folder, package projectfolder delivers "conf", which only deletes the file, and
// then "conf/app.ini", which creates the folder too. An empty folder is created once a later plan finds it missing.
//
// The caller must not name a folder that exists: Deliver would treat it as a file, and remove it if it is empty.
func Deliver(root *os.Root, files []*api.TaskFile, name string) error {
	wanted := findFile(files, name)
	existing, err := root.Lstat(name)
	exists := err == nil
	if wanted == nil && !exists {
		return nil
	}
	if wanted == nil {
		return removeWithParents(root, files, name)
	}
	isFileInPlaceOfFolder := wanted.IsFolder && exists
	if isFileInPlaceOfFolder {
		return removeWithParents(root, files, name)
	}
	dir := path.Dir(name)
	if err := createIfMissing(root, files, dir); err != nil {
		return err
	}
	ownedLike := existing
	if !exists {
		ownedLike, err = root.Stat(dir)
		if err != nil {
			return err
		}
	}
	owner := ownedLike.Sys().(*syscall.Stat_t)
	return replaceAtomically(root, wanted, int(owner.Uid), int(owner.Gid))
}

// createIfMissing creates a folder of files with its parents, unless its path exists.
func createIfMissing(root *os.Root, files []*api.TaskFile, dir string) error {
	if _, err := root.Lstat(dir); err == nil || dir == "." {
		return nil
	}
	return Deliver(root, files, dir)
}

// findFile returns the file with a path, or nil.
func findFile(files []*api.TaskFile, name string) *api.TaskFile {
	for _, f := range files {
		if f.Path == name {
			return f
		}
	}
	return nil
}

// removeWithParents removes a path, and the empty folders above it that aren't among files.
func removeWithParents(root *os.Root, files []*api.TaskFile, name string) error {
	err := root.Remove(name)
	for dir := path.Dir(name); !findFile(files, dir).GetIsFolder(); dir = path.Dir(dir) {
		if root.Remove(dir) != nil {
			break // tasks may have files there
		}
	}
	return err
}

// replaceAtomically writes a file under TemporaryName, and renames it once it is on the disk.
func replaceAtomically(root *os.Root, f *api.TaskFile, uid, gid int) error {
	dir := path.Dir(f.Path)
	temporary := path.Join(dir, TemporaryName)
	_ = root.Remove(temporary) // an agent that was killed may have left it
	err := writeOwned(root, temporary, f, uid, gid)
	if err == nil && !f.IsLink {
		// Tasks can write to this folder. If one has swapped the file for a named pipe, opening that without
		// O_NONBLOCK would wait for a writer forever.
		err = flush(root.OpenFile(temporary, os.O_RDONLY|syscall.O_NONBLOCK, 0))
	}
	if err != nil {
		_ = root.Remove(temporary)
		return err
	}
	renameErr := root.Rename(temporary, f.Path)
	return errors.Join(renameErr, flush(root.OpenFile(dir, syscall.O_DIRECTORY, 0)))
}

// flush writes a file that has just been opened to the disk, and closes it.
func flush(f *os.File, err error) error {
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
