package copier

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"orch/internal/diskspace"
)

// Measure returns the Size and the Files of a folder. If it fails or ctx ends, it returns what it has counted so far.
// It fails on a file that a pass couldn't read for lack of permission.
func Measure(ctx context.Context, path string) (Stats, error) {
	return measure(ctx, path, func() error { return nil })
}

// measure calls step for each entry whose size it counts, so that a pass can show that it is still alive.
func measure(ctx context.Context, path string, step func() error) (stats Stats, err error) {
	top, err := openTop(path)
	if err != nil {
		return stats, err
	}
	defer top.close()
	counted := newTable[bool](os.TempDir(), 0)
	defer counted.close()
	count := func(d *folder, name string, n inode) error {
		stats.Files++
		if n.isRegular() && !isRoot() && unix.Faccessat(d.fd, name, unix.R_OK, 0) == unix.EACCES {
			return failure("read", d.path(name), unix.EACCES)
		}
		if n.hasLinks() {
			if known, err := counted.put(n.id(), true); known || err != nil {
				return err
			}
		}
		stats.Size += uint64(n.used)
		return step()
	}
	err = (&walker{entry: count, enter: count}).walk(ctx, top)
	return stats, err
}

// Free returns how many bytes the file system of a path has room for, without the reserve for root. If the path
// doesn't exist yet, its nearest parent counts.
func Free(path string) (uint64, error) {
	for {
		d, err := diskspace.Of(path)
		if parent := filepath.Dir(path); errors.Is(err, fs.ErrNotExist) && parent != path {
			path = parent
			continue
		}
		return d.Free, err
	}
}
