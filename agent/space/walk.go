package space

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// size is what some files take up on a disk.
type size struct{ bytes, files uint64 }

// statFlags keep a call from following a link, and from waiting for a file server that is mounted inside a folder.
const statFlags = unix.AT_SYMLINK_NOFOLLOW | unix.AT_NO_AUTOMOUNT | unix.AT_STATX_DONT_SYNC

const statFields = unix.STATX_TYPE | unix.STATX_BLOCKS | unix.STATX_NLINK

// add counts a file's blocks, as du does, so that the holes of a sparse file don't count. A file with several names has
// a share for each, which needs no memory.
func (s *size) add(file *unix.Statx_t) {
	const blockSize = 512
	names := uint64(1)
	if !isFolder(file) {
		names = uint64(max(file.Nlink, 1))
	}
	s.bytes += file.Blocks * blockSize / names
	s.files++
}

func isFolder(file *unix.Statx_t) bool { return file.Mode&unix.S_IFMT == unix.S_IFDIR }

// sizeOfFiles measures the files of one folder whose paths begin with a prefix.
func sizeOfFiles(prefix string) (s size) {
	entries, _ := os.ReadDir(filepath.Dir(prefix)) // what can't be read counts nothing
	for _, e := range entries {
		path := filepath.Join(filepath.Dir(prefix), e.Name())
		var file unix.Statx_t
		if strings.HasPrefix(path, prefix) && unix.Statx(unix.AT_FDCWD, path, statFlags, statFields, &file) == nil {
			s.add(&file)
		}
	}
	return s
}

// sizeOfFolder measures what is inside a folder, on the same disk. What can't be read counts nothing.
func sizeOfFolder(ctx context.Context, path string) size {
	folder, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return size{}
	}
	defer folder.Close()
	var w walk
	if unix.Statx(int(folder.Fd()), "", statFlags|unix.AT_EMPTY_PATH, statFields, &w.root) != nil {
		return size{}
	}
	w.enter(ctx, folder, 0)
	return w.size
}

// walk visits a tree that a task may be changing. It opens each folder through its parent, and never by a path, so that
// a link can't lead it elsewhere. Its memory doesn't depend on the number of files.
type walk struct {
	root unix.Statx_t
	size size
}

const (
	namesPerRead = 256
	// deepestLevel bounds the folders that are open at once.
	deepestLevel = 128
)

func (w *walk) enter(ctx context.Context, folder *os.File, level int) {
	for ctx.Err() == nil {
		names, err := folder.Readdirnames(namesPerRead)
		for _, name := range names {
			w.visit(ctx, int(folder.Fd()), name, level)
		}
		if err != nil {
			return
		}
	}
}

func (w *walk) visit(ctx context.Context, parent int, name string, level int) {
	var file unix.Statx_t
	if unix.Statx(parent, name, statFlags, statFields, &file) != nil {
		return
	}
	isOtherDisk := file.Dev_major != w.root.Dev_major || file.Dev_minor != w.root.Dev_minor
	if isFolder(&file) && isOtherDisk {
		return
	}
	w.size.add(&file)
	if !isFolder(&file) || level == deepestLevel {
		return
	}
	fd, err := unix.Openat(parent, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return
	}
	inner := os.NewFile(uintptr(fd), name)
	defer inner.Close()
	w.enter(ctx, inner, level+1)
}
