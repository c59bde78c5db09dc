// Package volumefiles compares a volume with the files that it was filled from, which are those of an image or of a
// Compose project, and delivers their changes. It is a three-way merge by whole files: a base remembers what the source
// had when it last agreed with the volume, so a file that differs from that was changed by a task.
//
// Tasks may write meanwhile, but calls for one volume must not be concurrent. A nil root is an unreadable volume.
package volumefiles

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"

	"orch/engine/api"
)

// File is the state of a file or a link. The zero value is a missing one.
type File struct {
	Digest string // as in api.FileRef
	Mode   uint32
}

// Files has files by their paths in a volume. It has no folders.
type Files map[string]File

// unknown is the digest of what can't be read, or is neither a file nor a link. No source has it.
const unknown = "unknown"

// Digest returns the digest of a file's content or a link's target.
func Digest(content io.Reader) string {
	sum := sha256.New()
	if _, err := io.Copy(sum, content); err != nil {
		return unknown
	}
	return fmt.Sprintf("%x", sum.Sum(nil))
}

// digestAt returns the digest of what a volume has at a path, or "" if that is missing.
func digestAt(root *os.Root, name string) string {
	if root == nil {
		return unknown
	}
	info, err := root.Lstat(name)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return ""
	}
	if target, err := root.Readlink(name); err == nil {
		return Digest(strings.NewReader(target))
	}
	if err == nil && info.Mode().IsRegular() {
		if f, err := root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0); err == nil { // it may be a pipe by now
			defer f.Close()
			return Digest(io.LimitReader(f, info.Size()))
		}
	}
	return unknown
}

// Declared returns the files of a volume's spec.
func Declared(v *api.VolumeSpec) Files {
	all := Files{}
	for _, f := range v.Files {
		if !f.IsFolder {
			all[f.Path] = File{f.Digest, f.Mode}
		}
	}
	return all
}

// Recognize returns the base of a volume that has none, as after a move: a file that has the content of some release
// is the project's.
func Recognize(root *os.Root, v *api.VolumeSpec) Files {
	base, versions := Declared(v), map[string][]string{}
	for _, f := range v.FileVersions {
		versions[f.Path] = append(versions[f.Path], f.Digest)
	}
	for name, digests := range versions {
		if len(digests) == 1 {
			continue // the project hasn't changed it
		}
		if has := digestAt(root, name); slices.Contains(digests, has) {
			base[name] = File{has, base[name].Mode}
		} else {
			base[name] = File{Digest: unknown}
		}
	}
	return base
}

// Merge calls deliver for each path that the source has changed since base while no task has, and updates base. It
// returns the paths whose changes the volume still lacks. deliver may be nil.
func Merge(root *os.Root, base, source Files, deliver func(name string) error) (stale []string, err error) {
	isInSource := func(name string) bool { return source[name] != File{} }
	removed := slices.DeleteFunc(slices.Sorted(maps.Keys(base)), isInSource) // first, as a file may replace a folder
	for _, name := range append(removed, slices.Sorted(maps.Keys(source))...) {
		was, want := base[name], source[name]
		if was == want {
			continue
		}
		switch has := digestAt(root, name); {
		case deliver != nil && has == was.Digest && has != unknown:
			if err := deliver(name); err != nil {
				return nil, err
			}
		case has != want.Digest && was.Digest != want.Digest:
			stale = append(stale, name)
			continue
		}
		if base[name] = want; !isInSource(name) {
			delete(base, name)
		}
	}
	return stale, nil
}

// Yield updates base for those of the stale files that a task has changed too, so that Merge returns them only once.
func Yield(root *os.Root, base, source Files, stale []string) {
	for _, name := range stale {
		if was, has := base[name].Digest, digestAt(root, name); was != "" && has != was && has != unknown {
			base[name] = source[name]
		}
	}
}
