package build

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// inputs are the files of a build with a context. All paths are absolute.
type inputs struct {
	spec       *api.BuildSpec
	dir        string // of the root playbook
	context    string // without symbolic links
	dockerfile string // only its last element may be a symbolic link, as its ignore file lies beside that

	folders []folder          // the context, and then the named ones that are folders
	images  map[string]string // the other named contexts

	secretFiles []string // of the whole stack, without symbolic links
}

// A folder is a context. The main one has no name.
type folder struct{ name, path string }

// locate finds the files of a build. dir is the folder of the root playbook.
func locate(dir string, b *api.BuildSpec) (*inputs, error) {
	dir, err := realPath(dir)
	if err != nil {
		return nil, err
	}
	in := &inputs{spec: b, dir: dir, images: map[string]string{}}
	context := resolve(dir, b.Context)
	if spec.IsLibrary(b.Context) {
		if context, err = unpackLibrary(b.Context); err != nil {
			return nil, err
		}
	}
	if in.context, err = realFolder(context); err != nil {
		return nil, err
	}
	in.folders = []folder{{path: in.context}}
	for _, name := range slices.Sorted(maps.Keys(b.Contexts)) {
		if strings.HasPrefix(b.Contexts[name], spec.ImageContext) {
			in.images[name] = b.Contexts[name]
			continue
		}
		path, err := realFolder(resolve(dir, b.Contexts[name]))
		if err != nil {
			return nil, err
		}
		in.folders = append(in.folders, folder{name, path})
	}
	if in.dockerfile, err = locateDockerfile(context, b.Dockerfile); err != nil {
		return nil, err
	}
	if b.Within != "" {
		if err := in.confine(resolve(dir, b.Within)); err != nil {
			return nil, err
		}
	}
	return in, nil
}

// locateDockerfile returns inputs.dockerfile. name is relative to the context, or "" for Docker's default.
func locateDockerfile(context, name string) (string, error) {
	file := resolve(context, cmp.Or(name, "Dockerfile"))
	if lower := filepath.Join(context, "dockerfile"); name == "" && !exists(file) && exists(lower) {
		file = lower // Docker accepts both
	}
	info, err := os.Stat(file)
	isWrongType := err == nil && !info.Mode().IsRegular()
	if isWrongType || errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("there is no file %s: create it, or pass dockerfile = \"PATH\" to build(), "+
			"relative to the context", file)
	}
	folder, err := realPath(filepath.Dir(file))
	if err != nil {
		return "", err
	}
	return filepath.Join(folder, filepath.Base(file)), nil
}

func realFolder(context string) (string, error) {
	info, err := os.Stat(context)
	isWrongType := err == nil && !info.IsDir()
	if isWrongType || errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("its context %s is not a folder; the path is relative to the playbook", context)
	}
	return realPath(context)
}

// confine returns an error if Docker would read a file outside a package's folder. Links inside the context need no
// check: Docker sends them as links, and resolves them within the context.
func (in *inputs) confine(folder string) error {
	folder, err := realPath(folder)
	if err != nil {
		return err
	}
	paths := []string{in.dockerfile}
	for _, f := range in.folders {
		paths = append(append(paths, f.path), in.ignoreFiles(f)...)
	}
	for _, path := range paths {
		target, err := realPath(path)
		if errors.Is(err, fs.ErrNotExist) { // an ignore file
			continue
		} else if err != nil {
			return err
		}
		if _, isInside := below(folder, target); !isInside {
			return fmt.Errorf("a package can only build from its own folder %s, but this build reads %s",
				folder, target)
		}
	}
	return nil
}

// sshFile returns the id of an element of ssh, and the path of its key or socket. The operator's agent has none.
func (in *inputs) sshFile(ssh string) (id, file string) {
	id, file, ok := strings.Cut(ssh, "=")
	if !ok {
		return id, ""
	}
	if home, err := os.UserHomeDir(); err == nil && strings.HasPrefix(file, "~/") {
		return id, filepath.Join(home, file[2:])
	}
	return id, resolve(in.dir, file)
}

// resolve returns a path of a specification, which may be relative to a folder.
func resolve(dir, path string) string {
	path = filepath.FromSlash(path)
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(dir, path)
}

// realPath returns an absolute path without symbolic links.
func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	return filepath.EvalSymlinks(path)
}

// below returns a path relative to a folder, and whether it is the folder or inside it.
func below(folder, path string) (string, bool) {
	relative, err := filepath.Rel(folder, path)
	return relative, err == nil && filepath.IsLocal(relative)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
