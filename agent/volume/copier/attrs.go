package copier

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxXattrs bounds the bytes of a file's extended attributes. Go's tar reader accepts headers of at most 1 MiB.
const maxXattrs = 768 << 10

// xattrOverhead is counted for each extended attribute besides its name and value, for the rest of its PAX record.
const xattrOverhead = 32

// selinuxLabel is copied if the target's policy allows it. Hosts with SELinux put one on each file and never remove it.
const selinuxLabel = "security.selinux"

// attrs is all of a file but its name and its content.
type attrs struct {
	inode
	link   string // where a symbolic link points
	xattrs map[string]string
}

// object is an open file or, if it has a name, an entry of an open folder. Apart from chmod, its methods don't follow
// symbolic links.
type object struct {
	fd   int
	name string
}

func fileObject(f *os.File) object { return object{fd: int(f.Fd())} }

// procPath names an entry for the calls on extended attributes, which accept a folder only since Linux 6.13.
func (o object) procPath() string { return "/proc/self/fd/" + strconv.Itoa(o.fd) + "/" + o.name }

func (o object) stat() (inode, error) {
	var st unix.Stat_t
	for {
		err := unix.Fstatat(o.fd, o.name, &st, unix.AT_SYMLINK_NOFOLLOW|unix.AT_EMPTY_PATH)
		if err != unix.EINTR {
			return newInode(&st), err
		}
	}
}

func (o object) attrs() (a attrs, err error) {
	if a.inode, err = o.stat(); err != nil {
		return a, err
	}
	if a.kind() == unix.S_IFLNK {
		buf := make([]byte, unix.PathMax)
		n, err := unix.Readlinkat(o.fd, o.name, buf)
		if err == unix.EINVAL { // Something other than a link has taken its place since stat.
			return a, errReplaced
		} else if err != nil {
			return a, err
		}
		a.link = string(buf[:n])
	}
	a.xattrs, err = o.xattrs()
	return a, err
}

func (o object) xattrs() (map[string]string, error) {
	names, err := readSized(func(b []byte) (int, error) {
		if o.name == "" {
			return unix.Flistxattr(o.fd, b)
		}
		return unix.Llistxattr(o.procPath(), b)
	})
	if err == unix.ENOTSUP {
		return nil, nil
	} else if err != nil || names == "" {
		return nil, err
	}
	all, size := map[string]string{}, 0
	for name := range strings.SplitSeq(strings.TrimSuffix(names, "\x00"), "\x00") {
		value, err := readSized(func(b []byte) (int, error) {
			if o.name == "" {
				return unix.Fgetxattr(o.fd, name, b)
			}
			return unix.Lgetxattr(o.procPath(), name, b)
		})
		if err == unix.ENODATA { // It was removed after it was listed.
			continue
		} else if err != nil {
			return nil, fmt.Errorf("extended attribute %q: %w", name, err)
		}
		size += len(name) + len(value) + xattrOverhead
		if size > maxXattrs {
			return nil, fmt.Errorf("its extended attributes are larger than %d KiB", maxXattrs>>10)
		}
		all[name] = value
	}
	return all, nil
}

// readSized returns the result of a call that tells its size when it gets no buffer.
func readSized(call func([]byte) (int, error)) (string, error) {
	for {
		size, err := call(nil)
		if err != nil || size == 0 {
			return "", err
		}
		buf := make([]byte, size)
		if size, err = call(buf); err == nil {
			return string(buf[:size]), nil
		} else if err != unix.ERANGE { // ERANGE means that the result has grown between the two calls.
			return "", err
		}
	}
}

// apply sets the attributes that differ, and reports whether any did. The order matters: a new owner clears the setuid
// bit and capabilities, and an ACL changes the mode.
func (o object) apply(want attrs) (changed bool, err error) {
	have, err := o.stat()
	if err != nil {
		return false, err
	}
	needsOwner := have.uid != want.uid && isRoot()
	if needsOwner || have.gid != want.gid {
		if changed, err = o.chown(want.uid, want.gid); err != nil {
			return false, fmt.Errorf("owner %d:%d: %w", want.uid, want.gid, err)
		}
	}
	xattrsChanged, err := o.applyXattrs(want.xattrs)
	if err != nil {
		return false, err
	}
	changed = changed || xattrsChanged || have.mode != want.mode
	if changed && want.kind() != unix.S_IFLNK { // chmod would follow a link.
		if err := o.chmod(want.mode & 0o7777); err != nil {
			return true, err
		}
	}
	if have.mtime == want.mtime {
		return changed, nil
	}
	return true, o.setMtime(want.mtime)
}

// chmod must not be called for a symbolic link, because Linux before 6.6 has no flag to keep it from following one. The
// only named objects that get here are devices, pipes and sockets that were just created or checked, in a folder to
// which nothing else may write meanwhile.
func (o object) chmod(mode uint32) error {
	if o.name == "" {
		return unix.Fchmod(o.fd, mode)
	}
	return unix.Fchmodat(o.fd, o.name, mode, 0)
}

// chown sets as much as the process may: without root, only the group, and only if its user is a member.
func (o object) chown(uid, gid uint32) (changed bool, err error) {
	const flags = unix.AT_SYMLINK_NOFOLLOW | unix.AT_EMPTY_PATH
	if isRoot() {
		return true, unix.Fchownat(o.fd, o.name, int(uid), int(gid), flags)
	}
	if err = unix.Fchownat(o.fd, o.name, -1, int(gid), flags); err == unix.EPERM {
		return false, nil
	}
	return true, err
}

func (o object) applyXattrs(want map[string]string) (changed bool, err error) {
	have, err := o.xattrs()
	if err != nil {
		return false, err
	}
	for name := range have {
		if _, ok := want[name]; ok || name == selinuxLabel {
			continue
		}
		changed = true
		if err := o.removeXattr(name); err != nil && err != unix.ENODATA {
			return false, fmt.Errorf("extended attribute %q: %w", name, err)
		}
	}
	for _, name := range xattrsToSet(have, want) {
		changed = true
		if err := o.setXattr(name, want[name]); err != nil && name != selinuxLabel {
			return false, fmt.Errorf("extended attribute %q: %w", name, err)
		}
	}
	return changed, nil
}

// xattrsToSet returns the names of the attributes that are missing or differ. ACLs come last, because they may take
// away the write permission that is needed to set the others.
func xattrsToSet(have, want map[string]string) []string {
	var plain, acls []string
	for name, value := range want {
		if old, ok := have[name]; ok && old == value {
			continue
		}
		if strings.HasPrefix(name, "system.") {
			acls = append(acls, name)
		} else {
			plain = append(plain, name)
		}
	}
	return append(plain, acls...)
}

func (o object) setXattr(name, value string) error {
	if o.name == "" {
		return unix.Fsetxattr(o.fd, name, []byte(value), 0)
	}
	return unix.Lsetxattr(o.procPath(), name, []byte(value), 0)
}

func (o object) removeXattr(name string) error {
	if o.name == "" {
		return unix.Fremovexattr(o.fd, name)
	}
	return unix.Lremovexattr(o.procPath(), name)
}

func (o object) setMtime(t instant) error {
	mtime, err := unix.TimeToTimespec(t.time())
	if err != nil {
		return err
	}
	times := [2]unix.Timespec{{Nsec: unix.UTIME_OMIT}, mtime}
	if o.name != "" {
		return unix.UtimesNanoAt(o.fd, o.name, times[:], unix.AT_SYMLINK_NOFOLLOW)
	}
	// This is futimens, which package unix lacks.
	if _, _, errno := unix.Syscall6(unix.SYS_UTIMENSAT, uintptr(o.fd), 0, uintptr(unsafe.Pointer(&times)), 0, 0,
		0); errno != 0 {
		return errno
	}
	return nil
}

// Xattrs returns the extended attributes of a folder itself, which include its ACLs, but not its label of SELinux.
func Xattrs(path string) (map[string]string, error) {
	top, err := openTop(path)
	if err != nil {
		return nil, err
	}
	defer top.close()
	all, err := top.self().xattrs()
	delete(all, selinuxLabel)
	return all, failure("read", path, err)
}

// SetXattrs replaces the extended attributes of a folder itself. It may change the folder's mode.
func SetXattrs(path string, all map[string]string) error {
	top, err := openTopToWrite(path)
	if err != nil {
		return err
	}
	defer top.close()
	_, err = top.self().applyXattrs(all)
	return failure("write to", path, err)
}
