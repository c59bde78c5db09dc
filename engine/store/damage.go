package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"orch/internal/atomicfile"
)

// DamageError means that the log or a snapshot has lost content that the store needs. A wrong key, a newer format and
// errors of the host, such as a full disk or a missing permission, are not damage.
type DamageError struct{ Err error }

func (e *DamageError) Error() string { return e.Err.Error() }

// Unwrap returns what is damaged.
func (e *DamageError) Unwrap() error { return e.Err }

// IsDamage reports whether err is or wraps a DamageError.
func IsDamage(err error) bool {
	return errors.As(err, new(*DamageError))
}

func damaged(format string, args ...any) error { return &DamageError{fmt.Errorf(format, args...)} }

// corrupt returns the damage of the log's file.
func corrupt(path string, why any) error {
	return damaged("the raft log %s is corrupt (%v)", path, why)
}

// Missing returns the damage of a folder whose log was deleted. Only the caller can know that there was one.
func Missing(dir string) error {
	return damaged("the raft log %s is missing", filepath.Join(dir, logFile))
}

// isHostError reports whether a read failed for a reason that says nothing about the file's content.
func isHostError(err error) bool {
	var errno syscall.Errno
	if !errors.As(err, &errno) {
		return false
	}
	switch errno {
	case syscall.ENOENT: // the content is gone
		return false
	case syscall.EIO, syscall.EBADMSG, syscall.EUCLEAN: // bad sectors, or failed checksums of the file system
		return false
	}
	return true
}

// catchPanic calls bbolt, and returns a panic as damage of the file at path. bbolt panics on an invalid page, and
// faults if the mapped file is truncated or can't be read.
func catchPanic(path string, do func() error) (err error) {
	previous := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(previous)
	defer func() {
		p := recover()
		// How the runtime reports an invalid access to memory.
		if _, isFault := p.(interface{ Addr() uintptr }); isFault {
			p = "a part of it is missing or can't be read"
		}
		if p != nil {
			err = corrupt(path, p)
		}
	}()
	return do()
}

// SetAside moves the log and the snapshots of a closed store into a new folder below dir/damaged. It returns that
// folder, or "" if there was nothing to move. The log goes first, so that a crash never leaves it without its
// snapshots.
func SetAside(dir string) (string, error) {
	return moveAside(dir, append([]string{filepath.Join(dir, logFile)}, snapshotPaths(dir)...)...)
}

// snapshotPaths returns the folder of snapshots, or only the snapshots in it if others have put files there too.
func snapshotPaths(dir string) (paths []string) {
	folder := filepath.Join(dir, snapshotFolder)
	entries, _ := os.ReadDir(folder) // listSnapshots fails alike
	all, err := listSnapshots(dir)
	if err != nil || len(all) == len(entries) {
		return []string{folder}
	}
	for _, s := range all {
		paths = append(paths, s.path)
	}
	return paths
}

// moveAside moves the paths that exist into a new folder below dir/damaged, and returns it, or "".
func moveAside(dir string, paths ...string) (aside string, err error) {
	for _, path := range paths {
		if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
			continue
		}
		if aside == "" {
			if aside, err = newAside(dir); err != nil {
				return "", fmt.Errorf("cannot set %s aside: %w", path, err)
			}
		}
		if err := os.Rename(path, filepath.Join(aside, filepath.Base(path))); err != nil {
			os.Remove(aside) // only if it is empty
			return "", fmt.Errorf("cannot set %s aside: %w", path, err)
		}
		if err := errors.Join(atomicfile.Sync(aside), atomicfile.Sync(filepath.Dir(path))); err != nil {
			return "", fmt.Errorf("cannot set %s aside: %w", path, err)
		}
	}
	return aside, nil
}

func newAside(dir string) (string, error) {
	parent := filepath.Join(dir, "damaged")
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	aside, err := os.MkdirTemp(parent, time.Now().UTC().Format("20060102-150405-"))
	if err != nil {
		return "", err
	}
	return aside, errors.Join(atomicfile.Sync(parent), atomicfile.Sync(dir))
}
