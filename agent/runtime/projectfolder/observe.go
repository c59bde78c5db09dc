package projectfolder

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"syscall"

	"orch/agent/runtime/taskfiles"
	"orch/agent/runtime/volumefiles"
)

const (
	// largestFile is more bytes than any file of a project has, so it is not a user's limit. Larger files are a
	// task's, and aren't read.
	largestFile = 16 << 20
	// searchedEntries is more entries than a project's folder has. A directory of tasks may have millions.
	searchedEntries = 512
	// searchedFolders is how many empty folders are searched for a file.
	searchedFolders = 16
)

// observe looks at the paths that the project has or had, and at what else is in their directories.
func (c *comparison) observe(root *os.Root) {
	c.actual = map[string]file{}
	for name := range c.record.Base {
		c.actual[name] = file{}
	}
	for name := range c.wanted {
		c.actual[name] = file{}
	}
	directories := map[string]bool{".": true}
	addDirectory := func(name string) {
		for ; !directories[name]; name = path.Dir(name) {
			directories[name] = true
		}
	}
	for name := range c.actual {
		c.actual[name] = readFile(root, name)
		addDirectory(path.Dir(name))
	}
	for _, folder := range c.wantedFolders {
		addDirectory(folder.Path)
		if readFile(root, folder.Path).Digest == missing {
			c.missingFolders = append(c.missingFolders, folder.Path)
		}
	}
	if root == nil {
		return
	}

	isExpected := func(name string, isDir bool) bool {
		if c.record.MountPoints[name] || path.Base(name) == taskfiles.TemporaryName {
			return true
		}
		if isDir {
			return directories[name] // it gets a search of its own
		}
		_, isCompared := c.actual[name]
		return isCompared
	}
	for dir := range directories {
		files, folders := foreignEntries(root, dir, isExpected)
		c.foreign = append(c.foreign, files...)
		for _, folder := range folders {
			if hasForeignFile(root, folder, isExpected) { // Docker and earlier releases leave empty ones behind
				c.foreignFolders = append(c.foreignFolders, folder)
			}
		}
	}
}

// entryFilter selects entries of a directory by their paths in the volume.
type entryFilter func(name string, isDir bool) bool

// foreignEntries returns some of the entries of a directory that aren't expected. If the directory can't be read, or is
// too large to be searched, it counts as having the file "*", because it may hold data.
func foreignEntries(root *os.Root, dir string, isExpected entryFilter) (files, folders []string) {
	unknownFile := path.Join(dir, "*")
	listing, err := root.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err != nil {
		return []string{unknownFile}, nil
	}
	defer listing.Close()

	entries, err := listing.ReadDir(searchedEntries)
	if err != nil && !errors.Is(err, io.EOF) {
		return []string{unknownFile}, nil
	}
	if len(entries) == searchedEntries {
		return []string{unknownFile}, nil
	}
	for _, entry := range entries {
		name := path.Join(dir, entry.Name())
		if isExpected(name, entry.IsDir()) {
			continue
		}
		if entry.IsDir() {
			folders = append(folders, name)
		} else {
			files = append(files, name)
		}
	}
	return files, folders
}

// hasForeignFile reports whether there is an unexpected file in or below a folder, or too much to search.
func hasForeignFile(root *os.Root, folder string, isExpected entryFilter) bool {
	queue := []string{folder}
	for searched := 0; searched < len(queue); searched++ {
		files, folders := foreignEntries(root, queue[searched], isExpected)
		queue = append(queue, folders...)
		if len(files) > 0 || len(queue) > searchedFolders {
			return true
		}
	}
	return false
}

// readFile returns what the volume has at a path. It follows no link, and opens no pipe.
func readFile(root *os.Root, name string) file {
	standIn := func(digest string) file { return file{File: volumefiles.File{Digest: digest}} }
	if root == nil {
		return standIn(unreadable)
	}
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		if info, err := root.Lstat(dir); err == nil && !info.IsDir() {
			return standIn(blocked)
		}
	}
	info, err := root.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return standIn(missing)
	case err != nil:
		return standIn(unreadable)
	case info.IsDir():
		return standIn(blocked)
	}
	content, err := readContent(root, name, info)
	if err != nil {
		return standIn(unreadable)
	}
	version := volumefiles.File{Digest: volumefiles.Digest(bytes.NewReader(content)), Mode: uint32(info.Mode().Perm())}
	return file{File: version, Content: content, IsLink: info.Mode().Type() == fs.ModeSymlink}
}

// readContent returns the content of a file, or the target of a link.
func readContent(root *os.Root, name string, info fs.FileInfo) ([]byte, error) {
	if info.Mode().Type() == fs.ModeSymlink {
		target, err := root.Readlink(name)
		return []byte(target), err
	}
	if !info.Mode().IsRegular() || info.Size() > largestFile {
		return nil, errors.ErrUnsupported
	}
	opened, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may be a pipe by now
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	if info, err := opened.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.ErrUnsupported
	}
	return io.ReadAll(io.LimitReader(opened, largestFile+1))
}
