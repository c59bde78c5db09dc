package build

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"orch/engine/api"
)

// inputs are the files of a build with a context. All paths are absolute.
type inputs struct {
	spec       *api.BuildSpec
	dir        string // of the root playbook
	context    string // without symbolic links
	dockerfile string // only its last element may be a symbolic link, as its ignore file lies beside that
}

// locate finds the files of a build. dir is the folder of the root playbook.
func locate(dir string, b *api.BuildSpec) (*inputs, error) {
	dir, err := realPath(dir)
	if err != nil {
		return nil, err
	}
	in := &inputs{spec: b, dir: dir}
	context := resolve(dir, b.Context)
	if info, err := os.Stat(context); errors.Is(err, fs.ErrNotExist) || err == nil && !info.IsDir() {
		return nil, fmt.Errorf("its context %s is not a folder; the path is relative to the playbook", context)
	}
	if in.context, err = realPath(context); err != nil {
		return nil, err
	}
	file := resolve(context, cmp.Or(b.Dockerfile, "Dockerfile"))
	if lower := filepath.Join(context, "dockerfile"); b.Dockerfile == "" && !exists(file) && exists(lower) {
		file = lower // Docker accepts both
	}
	if info, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) || err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("there is no file %s: create it, or pass dockerfile = \"PATH\" to build(), "+
			"relative to the context", file)
	}
	folder, err := realPath(filepath.Dir(file))
	if err != nil {
		return nil, err
	}
	in.dockerfile = filepath.Join(folder, filepath.Base(file))
	if b.Within != "" {
		if err := in.confine(resolve(dir, b.Within)); err != nil {
			return nil, err
		}
	}
	return in, nil
}

// confine returns an error if Docker would read a file outside a package's folder. Links inside the context need no
// check: Docker sends them as links, and resolves them within the context.
func (in *inputs) confine(folder string) error {
	folder, err := realPath(folder)
	if err != nil {
		return err
	}
	for _, path := range append(in.ignoreFiles(), in.context, in.dockerfile) {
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

// ignoreFiles returns the paths of the context's ignore file and the Dockerfile's. Neither has to exist.
func (in *inputs) ignoreFiles() []string {
	return []string{filepath.Join(in.context, ".dockerignore"), in.dockerfile + ".dockerignore"}
}

// resolve returns a path of a specification, which may be relative to a folder.
func resolve(dir, path string) string {
	if path = filepath.FromSlash(path); filepath.IsAbs(path) {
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
