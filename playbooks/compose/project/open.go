package project

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"orch/internal/sizelimit"
	"orch/playbooks/compose"
)

// Limits on the folders that become configs.
const (
	maxFiles = 16
	maxSize  = 1 << 20 // bytes of a file
)

// open returns a file or folder of the project, or nil if it can't be found. One that exists but can't be read has More
// set, so that it isn't mistaken for a missing one and replaced with an empty volume.
func open(dir, path string) *compose.Found {
	full := path
	if !filepath.IsAbs(path) {
		full = filepath.Join(dir, path)
	}
	info, err := os.Stat(full)
	if err != nil {
		return nil
	}
	if !info.IsDir() {
		return openFile(full, path, info.Size())
	}
	return openFolder(full, path)
}

func openFile(full, path string, size int64) *compose.Found {
	if f, ok := read(full, path); ok {
		return &compose.Found{Files: []compose.File{f}}
	}
	// A special, unreadable or large file can't become a config, so it is described like a folder that has too much.
	found := &compose.Found{Dir: true, More: true}
	if size > maxSize {
		limit := sizelimit.Limit{Max: maxSize, Hint: "put large files into a volume or the image"}
		found.TooLarge = &sizelimit.Error{Limit: limit, Name: path, Size: size}
	}
	return found
}

// openFolder reads a folder in two forms: Tree has its links and subfolders, and Files only has the contents of files.
func openFolder(full, path string) *compose.Found {
	found := &compose.Found{Dir: true, Tree: readTree(full, path)}
	err := filepath.WalkDir(full, func(at string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		if len(found.Files) == maxFiles {
			return errTooMany
		}
		if isPlaceholder(d.Name()) {
			return nil
		}
		rel, err := filepath.Rel(full, at)
		if err != nil {
			return err
		}
		f, ok := read(at, filepath.ToSlash(filepath.Join(path, rel)))
		if !ok {
			return errTooMany
		}
		found.Files = append(found.Files, f)
		return nil
	})
	found.More = err != nil
	isEmpty := !found.More && len(found.Files) == 0
	if found.Tree == nil && !isEmpty {
		found.Limit = fmt.Sprintf("at most %d files, each readable and no larger than %d MiB, and %d entries in all",
			maxFiles, maxSize>>20, maxEntries)
	}
	return found
}

var errTooMany = errors.New("more than a playbook should have")

// read reads a regular file that isn't too large.
func read(full, path string) (f compose.File, ok bool) {
	info, err := os.Stat(full)
	if err != nil || !info.Mode().IsRegular() || info.Size() > maxSize {
		return f, false
	}
	content, err := os.ReadFile(full)
	return compose.File{Path: path, Content: content, Mode: info.Mode().Perm()}, err == nil
}
