package eval

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"orch/playbooks"
)

// mostFiles is how many files config(dir = ...) takes from a folder.
const mostFiles = 1000

// folder returns the sorted paths of all files below a folder, from there, and adds the files to the bundle. So an
// engine, which only has the bundle, finds the same ones. Those in skip are neither read nor returned.
func (e *evaluation) folder(from, dir string, skip []string) ([]string, error) {
	id, err := refer(from, strings.TrimSuffix(dir, "/"))
	var files []string
	if err == nil {
		files, err = e.src.list(id)
		for name := range e.read { // of a Compose project, whose files may come from elsewhere
			if file, below := strings.CutPrefix(name, id+"/"); below && !slices.Contains(files, file) {
				files = append(files, file)
			}
		}
		slices.Sort(files)
	}
	files = slices.DeleteFunc(files, func(file string) bool { // the CLI may not have made them yet
		return strings.HasSuffix(strings.TrimSuffix(file, PlacesFile), composedSuffix) || slices.Contains(skip, file)
	})
	switch {
	case err != nil:
	case len(files) == 0:
		err = errors.New("there is no such folder, or it is empty")
	case len(files) > mostFiles:
		err = fmt.Errorf("it has more than %d files", mostFiles)
	}
	for _, file := range files {
		if err == nil {
			if _, err = e.get(id + "/" + file); err != nil {
				err = fmt.Errorf("%s: %w", file, err)
			}
		}
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the folder %q: %w", dir, err)
	}
	return files, nil
}

// bundledFolder is folder for strategies. It changes nothing, as many threads may call it.
func (e *evaluation) bundledFolder(from, dir string, skip []string) ([]string, error) {
	id, err := refer(from, strings.TrimSuffix(dir, "/"))
	if err != nil {
		return nil, err
	}
	files, err := e.src.list(id)
	return slices.DeleteFunc(files, func(file string) bool { return slices.Contains(skip, file) }), err
}

func (b bundleSource) list(id string) (files []string, err error) {
	for _, name := range slices.Sorted(maps.Keys(b)) {
		if file, below := strings.CutPrefix(name, id+"/"); below {
			files = append(files, file)
		}
	}
	return files, nil
}

func (d *diskSource) list(id string) (files []string, err error) {
	pkg, dir := splitID(id)
	if pkg == "orch" {
		return slices.Sorted(maps.Keys(playbooks.LibraryFolder(dir))), nil
	} else if pkg != "" {
		dir = path.Join("vendor", pkg, dir)
	}
	under := filepath.Join(d.root.Name(), filepath.FromSlash(dir)) + string(filepath.Separator)
	for name := range d.unsaved {
		if file, below := strings.CutPrefix(name, under); below {
			files = append(files, filepath.ToSlash(file))
		}
	}
	err = fs.WalkDir(d.root.FS(), dir, func(name string, e fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) && name == dir {
			return nil
		}
		if err != nil || e.IsDir() || len(files) > mostFiles {
			return plainPathError(err)
		}
		files = append(files, strings.TrimPrefix(name, dir+"/"))
		return nil
	})
	slices.Sort(files)
	return slices.Compact(files), err
}
