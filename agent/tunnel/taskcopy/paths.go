// Package taskcopy copies files between an operator's machine and a task, as tar archives. Both ends use it.
//
// An archive replaces nothing until all of it has arrived: each file is written beside its target, and renamed at the
// end. The rules for paths are those of `docker cp` (docker/cli, docs/reference/commandline/container_cp.md).
package taskcopy

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// Kind says what is at a path.
type Kind string

// The kinds. Special is a device, a pipe or a socket.
const (
	Missing Kind = "missing"
	File    Kind = "file"
	Folder  Kind = "folder"
	Special Kind = "special"
)

// KindOf returns the kind of a file that exists.
func KindOf(mode fs.FileMode) Kind {
	switch {
	case mode.IsDir():
		return Folder
	case mode.IsRegular():
		return File
	}
	return Special
}

// Target is a path that a copy goes to.
type Target struct {
	Path string `json:"path"` // after symbolic links
	Kind Kind   `json:"kind"`
}

// maxLinks is the longest chain of symbolic links, as in Linux.
const maxLinks = 40

// Stat returns what is at a path. It follows symbolic links, also to a file that doesn't exist yet.
func Stat(path string) (Target, error) {
	for range maxLinks {
		info, err := os.Lstat(path)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return Target{path, Missing}, nil
		case err != nil:
			return Target{}, plain(path, err)
		case info.Mode()&fs.ModeSymlink == 0:
			return Target{path, KindOf(info.Mode())}, nil
		}
		link, err := os.Readlink(path)
		if err != nil {
			return Target{}, plain(path, err)
		}
		dir, _ := Split(path)
		path = Join(dir, link)
	}
	return Target{}, fmt.Errorf("%s: too many levels of symbolic links", path)
}

// Place returns the folder that a copy goes into, and its name there. name is the source's, as Split returns it; "."
// stands for a folder's contents in both.
func (t Target) Place(name string, isFolder bool) (dir, as string, err error) {
	switch {
	case t.Kind == Folder:
		return t.Path, name, nil
	case t.Kind == Special:
		return "", "", fmt.Errorf("%s is neither a folder nor a regular file", t.Path)
	case t.Kind == File && isFolder:
		return "", "", fmt.Errorf("%s is a file, and a folder can't replace it", t.Path)
	}
	dir, as = Split(t.Path)
	namesFolder := as == "." || strings.HasSuffix(t.Path, "/")
	if namesFolder && !isFolder {
		return "", "", fmt.Errorf("there is no folder %s: create it first", t.Path)
	}
	if as == "." { // a folder that is copied to the missing "a/b/." becomes "b" in "a"
		dir, as = Split(strings.TrimSuffix(dir, "/."))
	}
	return dir, as, nil
}

// Split splits a path into its folder and its name in there. The name is "." if all in the folder is meant. Unlike
// package path, it leaves ".." to the kernel, as it may follow a symbolic link.
func Split(path string) (dir, name string) {
	path = strings.TrimRight(path, "/")
	i := strings.LastIndex(path, "/")
	name = path[i+1:]
	switch {
	case path == "":
		return "/", "."
	case name == "." || name == "..":
		return path, "."
	case i < 0:
		return ".", name
	case i == 0:
		return "/", name
	}
	return path[:i], name
}

// Join returns a path as seen from the folder dir. It keeps a trailing "/" or "/.".
func Join(dir, path string) string {
	if strings.HasPrefix(path, "/") || dir == "." {
		return path
	}
	return strings.TrimSuffix(dir, "/") + "/" + path
}

// plain returns an error of package os with the path that the operator knows, and without the system call.
func plain(path string, err error) error {
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		err = failed.Err
	} else if failed, ok := errors.AsType[*os.LinkError](err); ok {
		err = failed.Err
	}
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", path, err)
}

// Dotted returns a name as it is in the archives of tasks, which start with "./" like those of tar.
func Dotted(name string) string {
	if name == "." {
		return name
	}
	return "./" + name
}
