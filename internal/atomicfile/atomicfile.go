// Package atomicfile replaces files atomically: readers see the old content or the new one, also on a full disk. Its
// functions differ in what survives a power failure. Calls may be concurrent, but WriteFile only for different
// files.
package atomicfile

import (
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path/filepath"
)

// WriteFile replaces the file at path and returns once the content is on the disk. Its temporary file has a fixed name,
// so that crashes can't pile up copies of a key.
func WriteFile(path string, content []byte, mode os.FileMode) error {
	if err := replace(path, path+".new", mode, synced(writing(content))); err != nil {
		return err
	}
	return Sync(filepath.Dir(path))
}

// Write replaces the file at path with what fill writes, unless fill fails. It waits for the disk once instead of
// twice: after a power failure, the file is whole, but may be the old one.
func Write(path string, mode os.FileMode, fill func(io.Writer) error) error {
	return replace(path, unique(path), mode, synced(func(f *os.File) error { return fill(f) }))
}

// WriteCache replaces the file at path without waiting for the disk. After a power failure, the file may be damaged, so
// it is for content that can be made again.
func WriteCache(path string, content []byte, mode os.FileMode) error {
	return replace(path, unique(path), mode, writing(content))
}

func unique(path string) string { return path + ".new-" + rand.Text()[:12] }

func writing(content []byte) func(*os.File) error {
	return func(f *os.File) error {
		_, err := f.Write(content)
		return err
	}
}

func synced(fill func(*os.File) error) func(*os.File) error {
	return func(f *os.File) error {
		if err := fill(f); err != nil {
			return err
		}
		return f.Sync()
	}
}

func replace(path, tmp string, mode os.FileMode, fill func(*os.File) error) error {
	f, err := os.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	if err = errors.Join(fill(f), f.Close()); err == nil {
		err = os.Rename(tmp, path)
	}
	if err != nil {
		os.Remove(tmp)
	}
	return err
}

// Sync returns once the content of a file, or the entries of a folder, are on the disk.
func Sync(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
