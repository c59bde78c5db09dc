package eval

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"orch/engine/api"
	"orch/playbooks"
)

// Limits on the size of bundles.
const (
	MaxFile   = 16 << 20 // bytes of one file
	MaxBundle = 64 << 20 // bytes of all files
)

// source provides modules and files by id.
type source interface {
	read(id string) ([]byte, error)
	list(id string) (files []string, err error) // below a folder, from there; sorted
	Close() error
}

// bundleSource provides the files of a bundle, by id.
type bundleSource map[string][]byte

func (b bundleSource) read(id string) ([]byte, error) {
	if content, ok := b[id]; ok {
		return content, nil
	}
	return nil, errors.New("the bundle doesn't hold it")
}

func (bundleSource) Close() error { return nil }

// diskSource reads files below a root folder; os.Root refuses links to the outside.
type diskSource struct {
	root    *os.Root
	program Program
	mod     *manifest
	unsaved map[string][]byte // texts that replace those of files, by absolute path
}

// openDisk opens the root of a playbook: the nearest parent folder with an
// orch.mod.star, or else its own folder. id is that of the playbook. A link to a
// playbook outside the root stands for its target.
func openDisk(playbook string, p Program) (src *diskSource, id string, err error) {
	if info, err := os.Stat(playbook); err != nil {
		return nil, "", fmt.Errorf("cannot read playbook: %w", err)
	} else if info.IsDir() {
		return nil, "", fmt.Errorf("cannot read playbook: %s is a folder", playbook)
	}
	return openRoot(playbook, p)
}

// openRoot is like openDisk, but the playbook itself may be missing.
func openRoot(playbook string, p Program) (src *diskSource, id string, err error) {
	abs, err := filepath.Abs(playbook)
	if err != nil {
		return nil, "", err
	}
	if !utf8.ValidString(abs) {
		return nil, "", fmt.Errorf("cannot read playbook: the name %q is not valid UTF-8", playbook)
	}
	dir := RootOf(abs)
	if target, err := filepath.EvalSymlinks(abs); err == nil && !isInside(dir, target) {
		abs, dir = target, RootOf(target)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, "", err
	}
	rel, err := filepath.Rel(dir, abs)
	if err != nil {
		root.Close()
		return nil, "", err
	}
	src = &diskSource{root: root, program: p}
	if err := checkRoot(src); err != nil {
		root.Close()
		return nil, "", err
	}
	return src, filepath.ToSlash(rel), nil
}

// RootOf returns the root of the module at an absolute path: the nearest parent
// folder with an orch.mod.star, or else the module's folder.
func RootOf(abs string) string {
	dir := filepath.Dir(abs)
	for at := dir; ; at = filepath.Dir(at) {
		if _, err := os.Stat(filepath.Join(at, "orch.mod.star")); err == nil {
			return at
		}
		if at == filepath.Dir(at) {
			return dir
		}
	}
}

// isInside reports whether a path without links lies in dir.
func isInside(dir, path string) bool {
	if real, err := filepath.EvalSymlinks(dir); err == nil {
		dir = real
	}
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

func (d *diskSource) Close() error { return d.root.Close() }

func (d *diskSource) read(id string) ([]byte, error) {
	pkg, file := splitID(id)
	switch pkg {
	case "":
		return d.file(file)
	case "orch":
		return readLibrary(file)
	}
	if d.mod == nil {
		m, err := readManifest(d)
		if err != nil {
			return nil, err
		}
		d.mod = m
	}
	return d.mod.read(d, pkg, file)
}

func readLibrary(file string) ([]byte, error) {
	b, err := playbooks.Library.ReadFile("lib/" + file)
	if err != nil {
		var names []string
		list, _ := playbooks.Library.ReadDir("lib")
		for _, e := range list {
			if !e.IsDir() {
				names = append(names, e.Name())
			}
		}
		return nil, fmt.Errorf("the library has only %s", strings.Join(names, ", "))
	}
	return b, nil
}

func (d *diskSource) file(name string) ([]byte, error) {
	if text, ok := d.unsaved[filepath.Join(d.root.Name(), filepath.FromSlash(name))]; ok {
		return text, nil
	}
	f, err := d.root.Open(filepath.FromSlash(name))
	if err != nil {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil, errors.New("there is no such file")
		case strings.Contains(err.Error(), "escapes"):
			return nil, errors.New("it is outside the root: the folder of orch.mod.star, or else of the playbook")
		}
		return nil, plainPathError(err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, plainPathError(err)
	}
	if !info.Mode().IsRegular() {
		return nil, errors.New("it is not a regular file")
	}
	b, err := io.ReadAll(io.LimitReader(f, MaxFile+1))
	if err != nil {
		return nil, plainPathError(err)
	}
	if len(b) > MaxFile {
		return nil, fmt.Errorf("it is larger than %d MiB", MaxFile>>20)
	}
	return b, nil
}

// plainPathError returns the error without the path, which callers add themselves.
func plainPathError(err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		return p.Err
	}
	return err
}

func openBundle(b *api.Bundle) (bundleSource, error) {
	files := bundleSource{}
	for _, f := range b.Files {
		files[f.Path] = f.Content
	}
	if got := BundleHash(b); b.Hash != "" && b.Hash != got {
		return nil, fmt.Errorf("the bundle is corrupt: its hash is %s, not %s", got, b.Hash)
	}
	return files, nil
}
