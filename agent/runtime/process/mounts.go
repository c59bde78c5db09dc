package process

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"orch/internal/thread"
)

// bind is one mount in a task's namespace.
type bind struct {
	Source   string // empty: a new tmpfs
	Target   string
	ReadOnly bool
	// The others are for a tmpfs, as in api.Mount.
	Size           int64
	Mode, UID, GID uint32
	Flags          []string
}

// tmpfsFlags has what each of api.TmpfsFlags without a value sets and clears.
var tmpfsFlags = map[string]struct{ set, clear uintptr }{
	"ro":   {set: unix.MS_RDONLY},
	"exec": {clear: unix.MS_NOEXEC}, "noexec": {set: unix.MS_NOEXEC},
	"suid": {clear: unix.MS_NOSUID}, "nosuid": {set: unix.MS_NOSUID},
	"dev": {clear: unix.MS_NODEV}, "nodev": {set: unix.MS_NODEV},
	"noatime": {set: unix.MS_NOATIME}, "nodiratime": {set: unix.MS_NODIRATIME},
	"relatime": {set: unix.MS_RELATIME}, "strictatime": {set: unix.MS_STRICTATIME},
}

// enter moves the calling thread, which must be locked and never unlocked, into a new
// mount namespace with the mounts of l. staging is an empty folder.
func enter(l *launch, staging string) error {
	if err := unix.Unshare(unix.CLONE_FS | unix.CLONE_NEWNS); err != nil {
		return fmt.Errorf("cannot create a mount namespace: %w", err)
	}
	// Slave, not private, so that unmounts on the host apply here too.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("cannot detach the mount namespace: %w", err)
	}
	e := mounter{staging: staging}
	if l.Isolation != nil {
		if err := l.Isolation.enter(&e); err != nil {
			return err
		}
	}
	byLength := func(a, b bind) int { return len(a.Target) - len(b.Target) } // parents before children
	for _, b := range slices.SortedStableFunc(slices.Values(l.Mounts), byLength) {
		if err := e.mount(b); err != nil {
			return fmt.Errorf("cannot mount %q: %w", b.Target, err)
		}
	}
	return unix.Chdir("/")
}

// mounter mounts binds in a new mount namespace.
type mounter struct {
	staging string
	own     []string // folders on a tmpfs that exists in this namespace only
}

func (e *mounter) mount(b bind) error {
	dir := b.Source == ""
	if !dir {
		info, err := os.Stat(b.Source)
		if err != nil {
			return err
		}
		dir = info.IsDir()
	}
	if err := e.ensureTarget(filepath.Clean(b.Target), dir); err != nil {
		return err
	}
	if b.Source == "" {
		flags, opts := b.tmpfsOptions()
		e.own = append(e.own, b.Target)
		return unix.Mount("tmpfs", b.Target, "tmpfs", flags, opts)
	}
	if err := unix.Mount(b.Source, b.Target, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return err
	}
	// The kernel ignores MS_RDONLY when it creates a bind mount; see mount(2).
	if b.ReadOnly {
		return unix.Mount("", b.Target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "")
	}
	return nil
}

// tmpfsOptions returns the arguments of mount(2) for a tmpfs.
func (b bind) tmpfsOptions() (flags uintptr, opts string) {
	const defaultMode = 0o1777 // like /tmp
	opts = fmt.Sprintf("mode=%o", cmp.Or(b.Mode, defaultMode))
	if b.UID != 0 || b.GID != 0 {
		opts += fmt.Sprintf(",uid=%d,gid=%d", b.UID, b.GID)
	}
	if b.Size > 0 {
		opts += fmt.Sprintf(",size=%d", b.Size)
	}
	flags = unix.MS_NOSUID | unix.MS_NODEV
	for _, name := range b.Flags {
		if strings.Contains(name, "=") {
			opts += "," + name
		}
		flags &^= tmpfsFlags[name].clear
		flags |= tmpfsFlags[name].set
	}
	if b.ReadOnly {
		flags |= unix.MS_RDONLY
	}
	return flags, opts
}

// ensureTarget creates target, a folder or a file, if it doesn't exist, in this namespace
// only.
func (e *mounter) ensureTarget(target string, dir bool) error {
	if _, err := os.Stat(target); err == nil {
		return nil
	}
	real, err := deepestExistingParent(target)
	if err != nil {
		return err
	}
	if !e.isPrivate(real) { // creating the target there would leave it on the host
		if err := e.mirror(real, nil); err != nil {
			return fmt.Errorf("cannot replace %q in the task's namespace: %w", real, err)
		}
	}
	if dir {
		return os.MkdirAll(target, 0o755)
	}
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	f, err := os.Create(target)
	if err != nil {
		return err
	}
	return f.Close()
}

// deepestExistingParent returns the nearest folder above a path that exists, with its links resolved.
func deepestExistingParent(path string) (string, error) {
	parent := filepath.Dir(path)
	info, err := os.Stat(parent)
	if err != nil {
		return deepestExistingParent(parent)
	}
	if !info.IsDir() {
		return "", fmt.Errorf("%q is not a folder", parent)
	}
	return filepath.EvalSymlinks(parent)
}

// isPrivate reports whether a folder only exists in this namespace.
func (e *mounter) isPrivate(dir string) bool {
	for _, tmpfs := range e.own {
		if dir == tmpfs {
			return true
		}
		if strings.HasPrefix(dir, tmpfs+"/") && !e.isFromHost(dir) {
			return true
		}
	}
	return false
}

// isFromHost reports whether path is not on one of the namespace's own tmpfs, but an entry
// of the host that mirror has mounted there.
func (e *mounter) isFromHost(path string) bool {
	var entry unix.Stat_t
	if unix.Stat(path, &entry) != nil {
		return false
	}
	for _, folder := range e.own {
		var tmpfs unix.Stat_t
		if unix.Stat(folder, &tmpfs) == nil && tmpfs.Dev == entry.Dev {
			return false
		}
	}
	return true
}

// mirror replaces dir, in this namespace, with a tmpfs that has the same entries, except those for which hide returns
// true. hide may be nil. The tmpfs is filled at e.staging and then moved, because once it is on dir, the original
// entries are out of reach.
func (e *mounter) mirror(dir string, hide func(os.DirEntry) bool) error {
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		return err
	}
	opts := fmt.Sprintf("mode=%o", st.Mode&0o7777)
	if os.Geteuid() == 0 { // a user namespace has no other users
		opts += fmt.Sprintf(",uid=%d,gid=%d", st.Uid, st.Gid)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if hide != nil {
		entries = slices.DeleteFunc(entries, hide)
	}
	if err := unix.Mount("tmpfs", e.staging, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, opts); err != nil {
		return err
	}
	for _, entry := range entries {
		err := show(filepath.Join(dir, entry.Name()), filepath.Join(e.staging, entry.Name()), entry)
		// If the purpose is to hide entries, one that can't be shown is simply hidden as well.
		if err != nil && !errors.Is(err, os.ErrNotExist) && hide == nil {
			return err
		}
	}
	e.own = append(e.own, strings.TrimSuffix(dir, "/"))
	if dir != "/" {
		return unix.Mount(e.staging, dir, "", unix.MS_MOVE, "")
	}
	return replaceRoot(e.staging)
}

// replaceRoot makes a mount the root folder of the calling thread, which mounting it on top of "/" wouldn't do.
func replaceRoot(mount string) error {
	if err := unix.Chdir(mount); err != nil {
		return err
	}
	if err := unix.PivotRoot(".", "."); err != nil { // see pivot_root(2), "pivot_root(".", ".")"
		return err
	}
	if err := unix.Unmount(".", unix.MNT_DETACH); err != nil {
		return err
	}
	return unix.Chdir("/")
}

// show makes the entry at from appear at to: it copies a symlink and bind-mounts
// everything else.
func show(from, to string, entry os.DirEntry) error {
	switch {
	case entry.Type()&os.ModeSymlink != 0:
		link, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(link, to)
	case entry.IsDir():
		if err := os.Mkdir(to, 0o755); err != nil {
			return err
		}
	default:
		f, err := os.Create(to)
		if err != nil {
			return err
		}
		f.Close()
	}
	return unix.Mount(from, to, "", unix.MS_BIND|unix.MS_REC, "")
}

// joinNamespace moves the calling thread, which must be locked and never unlocked, into the
// namespace of p that has a name in /proc.
func joinNamespace(p process, name string) error {
	return thread.Join(fmt.Sprintf("/proc/%d/ns/%s", p.PID, name))
}
