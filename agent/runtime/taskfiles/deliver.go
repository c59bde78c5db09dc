package taskfiles

import (
	"errors"
	"os"
	"path"
	"slices"
	"syscall"

	"orch/engine/api"
)

// TemporaryName is the name under which Deliver writes a file, before it renames it.
const TemporaryName = ".orch-new"

// Deliver gives a path of a volume what files has there, or removes it; files is from VolumeFiles. A task that reads it
// meanwhile sees the old or the new content. A file keeps its owner, and a new one gets the owner of its folder.
func Deliver(root *os.Root, files []*api.TaskFile, name string) error {
	find := func(name string) int {
		return slices.IndexFunc(files, func(f *api.TaskFile) bool { return f.Path == name })
	}
	i, dir := find(name), path.Dir(name)
	like, err := root.Lstat(name)
	if i < 0 && err != nil {
		return nil // it is gone already
	} else if i < 0 || files[i].IsFolder && err == nil {
		err := root.Remove(name)
		isWanted := func() bool { return find(dir) >= 0 && files[find(dir)].IsFolder }
		for !isWanted() && root.Remove(dir) == nil { // unless tasks have files there
			dir = path.Dir(dir)
		}
		return err
	}
	if _, err := root.Lstat(dir); err != nil && dir != "." {
		if err := Deliver(root, files, dir); err != nil {
			return err
		}
	}
	if like == nil {
		if like, err = root.Stat(dir); err != nil {
			return err
		}
	}
	f := files[i]
	fresh := path.Join(dir, TemporaryName)
	owner := like.Sys().(*syscall.Stat_t)
	_ = root.Remove(fresh) // left by an agent that was killed
	if err = writeOwned(root, fresh, f, int(owner.Uid), int(owner.Gid)); err == nil && !f.IsLink {
		err = flush(root.OpenFile(fresh, os.O_RDONLY|syscall.O_NONBLOCK, 0))
	}
	if err != nil {
		_ = root.Remove(fresh)
		return err
	}
	return errors.Join(root.Rename(fresh, name), flush(root.OpenFile(dir, syscall.O_DIRECTORY, 0)))
}

// flush writes a file that has just been opened to the disk, and closes it.
func flush(f *os.File, err error) error {
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
