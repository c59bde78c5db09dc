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
	has, mode := ownerOf(info), info.Mode()
	return o.UID == 0 || o.UID == has.UID || mode&0o002 != 0 || mode&0o020 != 0 && (has.GID == o.GID || has.GID != 0)
}

// checkLinks returns an error if a link of the user leads an absolute path to a folder that the user can't write. Root
// writes the copy, so the user could otherwise choose where it gets a file of its own. o may be nil.
func (o *Owner) checkLinks(target string) error {
	if o == nil || o.UID == 0 {
		return nil
	}
	dir, own, rest := "/", "", strings.Split(target, "/")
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
		if links++; own == "" && ownerOf(info).UID == o.UID {
			own = next
		}
		if path.IsAbs(to) {
			dir = "/"
		}
		rest = append(strings.Split(to, "/"), rest...)
	}
	if own != "" && !o.mayWrite(dir) {
		return fmt.Errorf("%s is a link of the task's user into %s, which that user can't write: "+
			"if you mean that folder, name it without the link", own, dir)
	}
	return nil
}
