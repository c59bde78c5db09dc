package space

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
)

// mountTable has the mounts of this host, in the order in which they were made.
type mountTable []*procfs.MountInfo

func readMounts() (mountTable, error) {
	all, err := procfs.GetMounts()
	for _, m := range all {
		m.MountPoint = strings.ReplaceAll(m.MountPoint, `\040`, " ")
	}
	return all, err
}

// localTypes are the file systems of local disks. Others aren't touched, because a file server that is gone would block
// every call.
var localTypes = []string{"ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "bcachefs", "overlay"}

// diskOf returns the mount point of a path's file system, and whether that is a local disk. Of several points, it
// returns the shortest, so that a disk has one name.
func (t mountTable) diskOf(path string) (point string, isLocal bool) {
	innermost := t.innermost(path)
	if innermost != nil && slices.Contains(localTypes, innermost.FSType) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			innermost = t.innermost(resolved)
		}
	}
	if innermost == nil { // as in a chroot
		return path, false
	}
	point = innermost.MountPoint
	for _, other := range t {
		isShorterName := other.MajorMinorVer == innermost.MajorMinorVer && len(other.MountPoint) < len(point)
		if isShorterName && t.innermost(other.MountPoint) == other { // otherwise another mount hides it
			point = other.MountPoint
		}
	}
	return point, slices.Contains(localTypes, innermost.FSType)
}

// innermost returns the mount that has a path, or nil. Of two at the same point, the later one hides the other.
func (t mountTable) innermost(path string) *procfs.MountInfo {
	var found *procfs.MountInfo
	for _, m := range t {
		isDeeper := found == nil || len(m.MountPoint) >= len(found.MountPoint)
		if isDeeper && isBelow(path, m.MountPoint) {
			found = m
		}
	}
	return found
}
