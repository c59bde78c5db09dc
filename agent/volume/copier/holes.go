package copier

import (
	"bytes"
	"context"
	"os"
)

// minHole is the number of bytes below which the holes of a file aren't worth restoring.
const minHole = chunkSize

// Holes returns how many bytes of a folder's files take no space. A file counts once for each of its names.
func Holes(ctx context.Context, path string) (sum uint64, err error) {
	err = eachLargeFile(ctx, path, func(_ *folder, _ string, n inode) error {
		if n.size-n.used >= minHole {
			sum += uint64(n.size - n.used)
		}
		return nil
	})
	return sum, err
}

// PunchHoles turns long runs of zeros in a folder's files into holes, and keeps their attributes. Nothing else may
// write to the folder.
func PunchHoles(ctx context.Context, path string) error {
	buf := make([]byte, minHole)
	return eachLargeFile(ctx, path, func(d *folder, name string, n inode) error {
		return failure("write to", d.path(name), d.punchHoles(ctx, name, n, buf))
	})
}

func (d *folder) punchHoles(ctx context.Context, name string, n inode, buf []byte) error {
	original, err := d.at(name).attrs()
	if err == nil {
		err = d.allow(name, n, 0o600)
	}
	if err != nil {
		return err
	}
	f, _, err := d.open(name, n, os.O_RDWR)
	if err != nil {
		return err
	}
	defer f.Close()
	for at := int64(0); at < n.size; at += minHole {
		data, err := readAt(f, buf, at, n.size)
		if err != nil {
			return err
		}
		if bytes.Count(data, []byte{0}) == minHole { // It is a whole chunk of zeros.
			if err := punch(f, span{at, at + minHole}); err != nil {
				return err
			}
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	_, err = fileObject(f).apply(original) // a write changes the time, and clears capabilities
	return err
}

func eachLargeFile(ctx context.Context, path string, visit func(*folder, string, inode) error) error {
	top, err := openTop(path)
	if err != nil {
		return err
	}
	defer top.close()
	entry := func(d *folder, name string, n inode) error {
		if !n.isRegular() || n.size < minHole {
			return nil
		}
		return visit(d, name, n)
	}
	return (&walker{entry: entry, enter: entry}).walk(ctx, top)
}
