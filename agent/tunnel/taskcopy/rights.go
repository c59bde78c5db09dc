package taskcopy

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
)

// ownerOf returns the owner of a file.
func ownerOf(info fs.FileInfo) *Owner {
	st := info.Sys().(*syscall.Stat_t)
	return &Owner{int(st.Uid), int(st.Gid)}
}

// mayWrite reports whether the user could create files in a folder. Its further groups are unknown, so any group but
// root's counts.
func (o *Owner) mayWrite(dir string) bool {
	info, err := os.Stat(dir)
	if err != nil {
		return false
	}
	const groupWrite, othersWrite = 0o020, 0o002
	owner := ownerOf(info)
	if o.UID == 0 || o.UID == owner.UID {
		return true // the owner of a folder can change its mode
	}
	if info.Mode()&othersWrite != 0 {
		return true
	}
	mayBeInGroup := owner.GID == o.GID || owner.GID != 0
	return mayBeInGroup && info.Mode()&groupWrite != 0
}

// checkLinks returns an error if a link of the user leads an absolute path to a folder that the user can't write. Root
// writes the copy, so the user could otherwise choose where it gets a file of its own. o may be nil.
func (o *Owner) checkLinks(target string) error {
	if o == nil || o.UID == 0 {
		return nil
	}
	dir, usersLink := o.resolve(target)
	if usersLink != "" && !o.mayWrite(dir) {
		return fmt.Errorf("%s is a link of the task's user into %s, which that user can't write: "+
			"if you mean that folder, name it without the link", usersLink, dir)
	}
	return nil
}

// resolve follows an absolute path as the kernel would. It returns the last existing folder on the way, and the first
// link that belongs to the user, or "" if none does.
func (o *Owner) resolve(target string) (dir, usersLink string) {
	dir = "/"
	rest := strings.Split(target, "/")
	for links := 0; len(rest) > 0 && links <= maxLinks; {
		next := path.Join(dir, rest[0]) // dir has no links, so ".." is its parent
		rest = rest[1:]
		info, err := os.Lstat(next)
		if err == nil && info.IsDir() {
			dir = next
			continue
		}
		to, err := os.Readlink(next)
		if err != nil || info == nil { // a file, or nothing yet
			break
		}
		links++
		if usersLink == "" && ownerOf(info).UID == o.UID {
			usersLink = next
		}
		if path.IsAbs(to) {
			dir = "/"
		}
		rest = append(strings.Split(to, "/"), rest...)
	}
	return dir, usersLink
}
