package packages

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"golang.org/x/mod/sumdb/dirhash"
)

// Limits on the size of a package.
const (
	MaxContent = 64 << 20 // bytes of all files
	MaxFiles   = 10_000
)

// Content has the files of a package, by their path with slashes. Hidden files and a package's own vendor folder
// don't belong to it.
type Content map[string][]byte

// IsIgnored reports whether a path doesn't belong to a package.
func IsIgnored(name string) bool { return strings.HasPrefix(name, "vendor/") || hasHiddenPart(name) }

func hasHiddenPart(name string) bool {
	return slices.ContainsFunc(strings.Split(name, "/"), func(part string) bool { return strings.HasPrefix(part, ".") })
}

// CheckPath returns an error unless playbooks can load a file of that path, on any machine.
func CheckPath(name string) error {
	if !fs.ValidPath(name) || name == "." || strings.ContainsAny(name, "\\:\x00\n\r") {
		return fmt.Errorf("%q can't be the name of a package's file", name)
	}
	return nil
}

// Builder collects the files of a package, within the limits on its size.
type Builder struct {
	Content Content
	size    int64
}

// Add reads a file.
func (b *Builder) Add(name string, r io.Reader) error {
	if err := CheckPath(name); err != nil {
		return err
	}
	text, err := io.ReadAll(io.LimitReader(r, MaxContent-b.size+1))
	if err != nil {
		return err
	}
	b.size += int64(len(text))
	if b.size > MaxContent {
		return fmt.Errorf("the package is larger than %d MiB", MaxContent>>20)
	}
	if len(b.Content) >= MaxFiles {
		return fmt.Errorf("the package has more than %d files", MaxFiles)
	}
	if b.Content == nil {
		b.Content = Content{}
	}
	b.Content[name] = text
	return nil
}

// Paths returns the paths of all files, sorted.
func (c Content) Paths() []string { return slices.Sorted(maps.Keys(c)) }

// Hash identifies the content, however it was fetched: a hash of all paths and files, as for Go's modules.
func (c Content) Hash() string {
	sum, err := dirhash.Hash1(c.Paths(), func(name string) (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(c[name])), nil
	})
	if err != nil {
		panic("packages: " + err.Error()) // only for paths that CheckPath refuses
	}
	return sum
}

// File returns the package's orch.mod.star, which may be missing. It returns an error if the package can't be r.
func (c Content) File(r Requirement, h Host) (*File, error) {
	if !slices.ContainsFunc(c.Paths(), func(name string) bool { return path.Ext(name) == ".star" }) {
		return nil, fmt.Errorf("%s has no .star file", r)
	}
	text, ok := c[FileName]
	if !ok {
		return &File{}, nil
	}
	f, err := h.Parse(FileID(r.Name, FileName), text, r)
	switch {
	case err != nil:
		return nil, err
	case f.Module.Name != "" && f.Module.Name != r.Name:
		return nil, fmt.Errorf("%s is named %s in its %s, not %s", r.Source, f.Module.Name, FileName, r.Name)
	case r.Version != "" && f.Module.Version != "" && f.Module.Version != r.Version:
		return nil, fmt.Errorf("%s has version %s of %s as version %s: ask its author to publish it again",
			r.Source, f.Module.Version, r.Name, r.Version)
	}
	return f, nil
}
