package eval

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Files returns the files among paths, and the files with suffix below the folders
// among them, without duplicates. Vendored packages, testdata and hidden folders are
// skipped unless paths name them.
func Files(paths []string, suffix string) ([]string, error) {
	var files []string
	add := func(path string) {
		if !slices.Contains(files, path) {
			files = append(files, path)
		}
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if !info.IsDir() {
			add(path)
			continue
		}
		err = filepath.WalkDir(path, func(p string, e fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case e.IsDir() && p != path && isSkipped(e.Name()):
				return filepath.SkipDir
			case !e.IsDir() && strings.HasSuffix(e.Name(), suffix):
				add(p)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// isSkipped reports whether Files skips folders of that name.
func isSkipped(folder string) bool {
	return folder == "vendor" || folder == "testdata" || strings.HasPrefix(folder, ".")
}

// Folders returns the folder at a path, or the folder of a file, and those below it that
// Files visits.
func Folders(path string) []string {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{filepath.Dir(path)}
	}
	var folders []string
	_ = filepath.WalkDir(path, func(p string, e fs.DirEntry, err error) error { // what can't be read is left out
		switch {
		case err != nil || !e.IsDir():
			return nil
		case p != path && isSkipped(e.Name()):
			return filepath.SkipDir
		}
		folders = append(folders, p)
		return nil
	})
	return folders
}
