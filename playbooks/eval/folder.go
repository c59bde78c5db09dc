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

// maxFiles is how many files config(dir = ...) takes from a folder.
const maxFiles = 1000

// folder returns the sorted paths of all files below a folder, from there, and adds the files to the bundle. So an
// engine, which only has the bundle, finds the same ones. Those in skip are neither read nor returned.
func (e *evaluation) folder(from, dir string, skip []string) ([]string, error) {
	files, err := e.addFolder(from, dir, skip)
	if err != nil {
		return nil, fmt.Errorf("cannot read the folder %q: %w", dir, err)
	}
	return files, nil
}

func (e *evaluation) addFolder(from, dir string, skip []string) ([]string, error) {
	id, err := refer(from, strings.TrimSuffix(dir, "/"))
	if err != nil {
		return nil, err
	}
	files, err := e.src.list(id)
	if err != nil {
		return nil, err
	}
	// The import of a Compose project may have added files that aren't in this folder on disk.
	for name := range e.read {
		if file, below := strings.CutPrefix(name, id+"/"); below && !slices.Contains(files, file) {
			files = append(files, file)
		}
	}
	slices.Sort(files)
	files = slices.DeleteFunc(files, func(file string) bool {
		// An engine finds all playbooks that compose() generates in the bundle, but the CLI may not have made them yet.
		isGenerated := strings.HasSuffix(strings.TrimSuffix(file, PlacesFile), composedSuffix)
		return isGenerated || slices.Contains(skip, file)
	})
	if len(files) == 0 {
		return nil, errors.New("there is no such folder, or it is empty")
	}
	if len(files) > maxFiles {
		return nil, fmt.Errorf("it has more than %d files", maxFiles)
	}
	for _, file := range files {
		if _, err := e.get(id + "/" + file); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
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
		if err != nil || e.IsDir() || len(files) > maxFiles {
			return plainPathError(err)
		}
		files = append(files, strings.TrimPrefix(name, dir+"/"))
		return nil
	})
	slices.Sort(files)
	return slices.Compact(files), err
}
