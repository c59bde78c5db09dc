package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// WriteOutput is like Write for a path that a user has named. It follows a symbolic link, and writes directly to what
// can't be replaced: a device, a pipe, or a descriptor such as /dev/stdout.
func WriteOutput(path string, mode os.FileMode, fill func(io.Writer) error) error {
	if isStream(path) {
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_TRUNC, 0)
		if err != nil {
			return err
		}
		return errors.Join(fill(f), f.Close())
	}
	file, err := filepath.EvalSymlinks(path)
	if err != nil { // it doesn't exist yet, or Write fails, too
		file = path
	}
	err = Write(file, mode, fill)
	if failed, ok := errors.AsType[*fs.PathError](err); ok && strings.HasPrefix(failed.Path, file) {
		return &fs.PathError{Op: failed.Op, Path: path, Err: failed.Err} // instead of the temporary name
	}
	return err
}

// WriteOutputFile is like os.WriteFile, but replaces a file atomically where nothing else about it changes by that. It
// writes in place where a new file can't take the old one's place, such as in a read-only folder or at a mount point.
func WriteOutputFile(path string, content []byte, mode os.FileMode) error {
	file, err := filepath.EvalSymlinks(path)
	if _, missing := os.Lstat(path); missing != nil {
		err = Write(path, mode, func(w io.Writer) error {
			_, err := w.Write(content)
			return err
		})
	} else if err == nil && !isStream(path) {
		err = replaceLike(file, content)
	} else {
		err = errors.ErrUnsupported
	}
	if err == nil {
		return nil
	}
	for _, cause := range []error{
		errors.ErrUnsupported, fs.ErrPermission, syscall.EROFS, syscall.EBUSY, syscall.ENAMETOOLONG, syscall.EINVAL,
	} {
		if errors.Is(err, cause) {
			return os.WriteFile(path, content, mode)
		}
	}
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: failed.Op, Path: path, Err: failed.Err} // instead of the temporary name
	}
	return err
}

// replaceLike replaces a writable file that has one name with a file of the same owner and mode.
func replaceLike(path string, content []byte) error {
	old, err := os.Stat(path)
	if err != nil {
		return err
	}
	const writable = 2 // W_OK
	st := old.Sys().(*syscall.Stat_t)
	if st.Nlink > 1 || syscall.Access(path, writable) != nil {
		return errors.ErrUnsupported
	}
	return replace(path, unique(path), 0o600, synced(func(f *os.File) error {
		if err := errors.Join(f.Chown(int(st.Uid), int(st.Gid)), f.Chmod(old.Mode())); err != nil {
			return err
		}
		return writing(content)(f)
	}))
}

func isStream(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	_, err = os.Readlink(path)
	isDescriptor := err == nil && (strings.HasPrefix(path, "/dev/") || strings.HasPrefix(path, "/proc/"))
	isDescriptor = isDescriptor || strings.HasPrefix(path, "/dev/fd/") // not a link on macOS
	return isDescriptor || !info.Mode().IsRegular()
}
