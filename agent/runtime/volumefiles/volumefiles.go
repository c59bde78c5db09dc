// Package volumefiles compares a volume with the files of the image that it was filled from. A base remembers what the
// image had when it last agreed with the volume, so a file that differs from that was changed by a task.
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

// Compare returns the paths that the source has changed since base, and whose changes the volume lacks. It updates base
// for all others.
func Compare(root *os.Root, base, source Files) (stale []string) {
	isInSource := func(name string) bool { return source[name] != File{} }
	removed := slices.DeleteFunc(slices.Sorted(maps.Keys(base)), isInSource)
	for _, name := range append(removed, slices.Sorted(maps.Keys(source))...) {
		want := source[name]
		isChangedInSource := base[name].Digest != want.Digest // only then is the volume's file read
		switch {
		case isChangedInSource && digestAt(root, name) != want.Digest:
			stale = append(stale, name)
		case isInSource(name):
			base[name] = want
		default:
			delete(base, name)
		}
	}
	return stale
}

// AcceptTaskChanges updates base for the stale files that a task has changed too, so that Compare returns them only
// once.
func AcceptTaskChanges(root *os.Root, base, source Files, stale []string) {
	for _, name := range stale {
		original := base[name].Digest
		current := digestAt(root, name)
		if original != "" && current != original && current != unknown {
			base[name] = source[name]
		}
	}
}
