package copier

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// maxDepth bounds the open folders of a walk.
const maxDepth = 1000

// maxName bounds the bytes of a name that the other side sends. Most file systems allow only 255.
const maxName = 1024

// folder is an open directory. Its methods take single names. What os.Root has no method for, or only one that follows
// links, is done relative to a descriptor that the root has opened.
type folder struct {
	root  *os.Root
	file  *os.File
	fd    int
	top   string // path of the outermost folder, for errors
	rel   string // path below top; "." for top itself
	depth int

	changed bool // a pass has added or deleted entries
}

func openTop(top string) (*folder, error) {
	if top == "" { // With the suffix below, it would name the root of the host.
		return nil, failure("open", top, fs.ErrNotExist)
	}
	root, err := os.OpenRoot(top + "/.") // The dot keeps it from blocking if top is a FIFO.
	if err != nil {
		return nil, failure("open", top, err)
	}
	d := &folder{root: root, top: top, rel: "."}
	return d, failure("open", top, d.openSelf())
}

// openTopToWrite also opens a folder whose mode keeps its own user from changing it.
func openTopToWrite(top string) (*folder, error) {
	info, err := os.Stat(top)
	lacksPermission := err == nil && info.IsDir() && info.Mode()&0o700 != 0o700
	if lacksPermission && !isRoot() {
		if err := os.Chmod(top, info.Mode()|0o700); err != nil {
			return nil, failure("write to", top, err)
		}
	}
	return openTop(top)
}

func (d *folder) openSelf() (err error) {
	if d.file, err = d.root.OpenFile(".", unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NONBLOCK, 0); err != nil {
		d.root.Close()
		return err
	}
	d.fd = int(d.file.Fd())
	return nil
}

// close may be called more than once.
func (d *folder) close() {
	d.file.Close()
	d.root.Close()
}

func (d *folder) path(name string) string    { return filepath.Join(d.top, d.rel, name) }
func (d *folder) relPath(name string) string { return path.Join(d.rel, name) }
func (d *folder) self() object               { return object{fd: d.fd} }
func (d *folder) at(name string) object      { return object{fd: d.fd, name: name} }

// isName reports whether s can be the name of an entry of a folder.
func isName(s string) bool {
	return s != "" && s != "." && s != ".." && len(s) <= maxName && !strings.ContainsAny(s, "/\x00")
}

// enter opens the subfolder that was listed as n.
func (d *folder) enter(name string, n inode) (*folder, error) {
	if d.depth >= maxDepth {
		return nil, fmt.Errorf("folders are nested more than %d deep", maxDepth)
	}
	// Without the dot, os.Root would block on a FIFO that has taken the folder's place.
	root, err := d.root.OpenRoot(name + "/.")
	if err != nil {
		return nil, d.orReplaced(name, n, err)
	}
	sub := &folder{root: root, top: d.top, rel: d.relPath(name), depth: d.depth + 1}
	if err := sub.openSelf(); err != nil {
		return nil, err
	}
	// os.Root follows a symbolic link that has taken the folder's place, if it stays inside the root.
	if now, err := sub.self().stat(); err != nil || now.id() != n.id() {
		sub.close()
		return nil, errors.Join(err, errReplaced)
	}
	return sub, nil
}

// enterToWrite is like enter, but refuses a mount point: what is mounted there isn't the copier's to change or delete.
func (d *folder) enterToWrite(name string, n inode) (*folder, error) {
	parent, err := d.self().stat()
	if err != nil {
		return nil, err
	}
	var st unix.Statx_t // It also shows a bind mount of the same file system, since Linux 5.8.
	err = unix.Statx(d.fd, name, unix.AT_SYMLINK_NOFOLLOW, 0, &st)
	isMountRoot := err == nil && st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0
	if n.dev != parent.dev || isMountRoot {
		return nil, errors.New("it is a mount point; unmount it and try again")
	}
	if err := d.allow(name, n, 0o700); err != nil {
		return nil, err
	}
	return d.enter(name, n)
}

// open opens the regular file that was listed as n, and returns its current state.
func (d *folder) open(name string, n inode, flag int) (*os.File, inode, error) {
	// A FIFO or a terminal may have taken its place. The flags make it harmless to open those.
	f, err := d.root.OpenFile(name, flag|unix.O_NONBLOCK|unix.O_NOCTTY, 0)
	if err != nil {
		return nil, n, d.orReplaced(name, n, err)
	}
	now, err := fileObject(f).stat()
	if err == nil && (!now.isRegular() || now.id() != n.id()) {
		err = errReplaced
	}
	if err != nil {
		f.Close()
		return nil, n, err
	}
	return f, now, nil
}

// orReplaced returns errReplaced instead of err if the entry is no longer the one that was listed as n.
func (d *folder) orReplaced(name string, n inode, err error) error {
	now, statErr := d.at(name).stat()
	if isGone(statErr) {
		return errReplaced
	}
	// A file that is being written has another stamp too. If it can't be read, that must stay an error.
	hasChanged := statErr == nil && now.stamp() != n.stamp()
	if hasChanged && !errors.Is(err, fs.ErrPermission) {
		return errReplaced
	}
	return err
}

func (d *folder) create(name string) (*os.File, error) {
	return d.root.OpenFile(name, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_NONBLOCK, 0o600)
}

// createSpecial creates a symbolic link, a FIFO, a socket or a device.
func (d *folder) createSpecial(name string, a attrs) error {
	if a.kind() == unix.S_IFLNK {
		return d.root.Symlink(a.link, name)
	}
	return unix.Mknodat(d.fd, name, a.kind()|0o600, int(a.rdev))
}

// allow gives the owner of an entry the permissions that the copier needs to change it. Root needs none.
func (d *folder) allow(name string, n inode, perm uint32) error {
	if isRoot() || n.mode&perm == perm {
		return nil
	}
	return d.root.Chmod(name, fs.FileMode(n.mode&0o777|perm))
}

// each calls f with each name, in the file system's order, and never holds all of them. A folder is listed only once.
func (d *folder) each(ctx context.Context, f func(name string) error) error {
	for {
		names, err := d.file.Readdirnames(128)
		for _, name := range names {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err := f(name); err != nil {
				return err
			}
		}
		if err == io.EOF || isGone(err) { // A folder that was deleted meanwhile has no more entries.
			return nil
		} else if err != nil {
			return failure("list", d.path(""), err)
		}
	}
}

// remove deletes an entry, if there is one, with all that is in it. Unlike RemoveAll, it handles read-only folders.
func (d *folder) remove(ctx context.Context, name string) error {
	n, err := d.at(name).stat()
	if isGone(err) {
		return nil
	}
	if err != nil {
		return failure("delete", d.path(name), err)
	}
	if n.isDir() {
		sub, err := d.enterToWrite(name, n)
		if err != nil {
			return failure("delete", d.path(name), err)
		}
		defer sub.close()
		if err := sub.clear(ctx); err != nil {
			return err
		}
	}
	return failure("delete", d.path(name), d.root.Remove(name))
}

func (d *folder) clear(ctx context.Context) error {
	return d.each(ctx, func(name string) error { return d.remove(ctx, name) })
}

// Clear deletes all that is in a folder, including read-only subfolders. The folder itself stays. It fails at
// a mount point.
func Clear(ctx context.Context, path string) error {
	top, err := openTopToWrite(path)
	if err != nil {
		return err
	}
	defer top.close()
	return top.clear(ctx)
}

var isRoot = sync.OnceValue(func() bool { return os.Geteuid() == 0 })
