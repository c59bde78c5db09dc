package volume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Mark returns what identifies a folder on this host, and whether it is known to have no entry. The mark is its inode
// number with the time of its birth, if the file system records one: inode numbers are reused at once. The device is
// left out, as its number may change with each boot.
func Mark(folder string) (mark string, empty bool, err error) {
	info, err := os.Stat(folder)
	if err != nil {
		return "", false, err
	}
	mark = fmt.Sprint(info.Sys().(*syscall.Stat_t).Ino)
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, folder, 0, unix.STATX_BTIME, &st) == nil && st.Mask&unix.STATX_BTIME != 0 {
		mark += fmt.Sprintf("@%d.%09d", st.Btime.Sec, st.Btime.Nsec)
	}
	if !info.IsDir() { // a task may bind a single file
		return mark, false, nil
	}
	if f, err := os.Open(folder); err == nil {
		defer f.Close()
		_, err = f.Readdirnames(1)
		empty = errors.Is(err, io.EOF)
	}
	return mark, empty, nil
}

func isAbsent(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) }

// read returns the result of do, which reads a folder, unless ctx ends first. A call to a network file system may hang
// forever, and can't be interrupted. It keeps its key locked, so that later scans don't each leave another thread
// behind.
func read[T any](ctx context.Context, k *Keeper, key string, do func() T) (result T, err error) {
	unlock, err := k.busy.Lock(ctx, key)
	if err != nil {
		return result, err
	}
	done := make(chan T, 1)
	go func() {
		defer unlock()
		done <- do()
	}()
	select {
	case result = <-done:
		return result, nil
	case <-ctx.Done():
		return result, ctx.Err()
	}
}
