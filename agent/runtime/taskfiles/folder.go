package taskfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"orch/engine/api"
)

// place returns the path of files[i] below its task's folder, which is usually its index, such as "2". Files that are
// mounted together as one folder share the index of the first of them, as in "3/a.conf" and "3/b.conf".
func place(files []*api.TaskFile, i int) string {
	f := files[i]
	if f.Folder == "" {
		return strconv.Itoa(i)
	}
	first := slices.IndexFunc(files, func(o *api.TaskFile) bool { return o.Folder == f.Folder })
	return strconv.Itoa(first) + "/" + inFolder(f)
}

// inFolder returns the path of a file from its folder.
func inFolder(f *api.TaskFile) string { return strings.TrimPrefix(f.Path, f.Folder+"/") }

// Mount is a file, or a whole folder of files, that a runtime mounts into a task.
type Mount struct {
	Source, Target string
	File           *api.TaskFile // of a folder: its first one
}

// Mounts returns the mounts for a task's files, which Write has put at paths.
func Mounts(files []*api.TaskFile, paths []string) (all []Mount) {
	seen := map[string]bool{}
	for i, f := range files {
		if f.Folder == "" {
			all = append(all, Mount{paths[i], Path(f), f})
		} else if !seen[f.Folder] {
			seen[f.Folder] = true
			all = append(all, Mount{strings.TrimSuffix(paths[i], "/"+inFolder(f)), f.Folder, f})
		}
	}
	return all
}

// AddMountPoints creates, in the whole folders among files, what a task's other files and mounts are mounted on. A
// runtime can't do that itself once the folder is read-only.
func AddMountPoints(files []Mount, mounts []*api.Mount) error {
	for _, outer := range files {
		if outer.File.Folder == "" {
			continue
		}
		var err error
		for _, m := range files {
			err = errors.Join(err, outer.addMountPoint(m.Target, func() bool { return m.File.Folder != "" }))
		}
		for _, m := range mounts {
			err = errors.Join(err, outer.addMountPoint(m.Target, func() bool { return isFolder(m) }))
		}
		if err != nil {
			return fmt.Errorf("cannot create a mount point in %s: %w", outer.Target, err)
		}
	}
	return nil
}

func isFolder(m *api.Mount) bool {
	if m.Type != api.MountBind {
		return true
	}
	info, err := os.Stat(m.Source)
	return err != nil || info.IsDir()
}

// addMountPoint creates a file or a folder at target, if that is inside m and doesn't exist.
func (m Mount) addMountPoint(target string, isFolder func() bool) error {
	name, isInside := strings.CutPrefix(path.Clean(target), m.Target+"/")
	if !isInside {
		return nil
	}
	root, err := os.OpenRoot(m.Source)
	if err != nil {
		return err
	}
	defer root.Close()
	if _, err := root.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return write(root, name, &api.TaskFile{IsFolder: isFolder()}, os.Geteuid(), os.Getegid())
}

// makeFolders creates a folder and those above it, with permissions that don't depend on the umask.
func makeFolders(root *os.Root, name string) error {
	if name == "." {
		return nil
	}
	err := makeFolders(root, path.Dir(name))
	if err == nil {
		err = root.Mkdir(name, folderMode)
	}
	if err == nil {
		return root.Chmod(name, folderMode)
	} else if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// VolumeFiles returns the files that a new volume starts with. Each comes after its folder, so the first one is ".".
func VolumeFiles(v *api.VolumeSpec) []*api.TaskFile {
	byPath := map[string]*api.TaskFile{".": {Path: ".", IsFolder: true}}
	for _, f := range v.Files {
		for dir := path.Dir(f.Path); byPath[dir] == nil; dir = path.Dir(dir) {
			byPath[dir] = &api.TaskFile{Path: dir, IsFolder: true}
		}
		byPath[f.Path] = &api.TaskFile{
			Name: f.Name, Path: f.Path, Mode: f.Mode, Content: f.Content, IsLink: f.IsLink, IsFolder: f.IsFolder,
		}
	}
	// "." is placed by hand, because a name such as "-x" sorts before it.
	all := []*api.TaskFile{byPath["."]}
	delete(byPath, ".")
	for _, name := range slices.Sorted(maps.Keys(byPath)) {
		all = append(all, byPath[name])
	}
	return all
}

// WriteVolume writes the files that a new volume starts with into a folder, for an owner.
func WriteVolume(dir string, v *api.VolumeSpec, uid, gid int) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for _, f := range VolumeFiles(v) {
		if err := writeOwned(root, f.Path, f, uid, gid); err != nil {
			return err
		}
	}
	return Sync(dir)
}

// writeOwned is like write, but a folder gets its permissions and its owner, too.
func writeOwned(root *os.Root, name string, f *api.TaskFile, uid, gid int) error {
	if err := write(root, name, f, uid, gid); err != nil || !f.IsFolder {
		return err
	}
	return errors.Join(root.Chmod(name, Mode(f)), chown(root, name, uid, gid))
}

// Sync writes the files in a small folder to the disk.
func Sync(dir string) error {
	return filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !e.IsDir() && !e.Type().IsRegular() {
			return nil // opening a link would follow it
		}
		return flush(os.Open(name))
	})
}
