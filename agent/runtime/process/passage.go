package process

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// passage lets a task that runs as another user reach its own folders, which are in orch's private data folder. In the
// task's mount namespace, Closed is replaced by a tmpfs that has only these folders, at the same paths.
type passage struct {
	Closed  string   // the topmost folder above Folders that the user may not search
	Folders []string // the task's working folder and volumes
}

// findPassage returns the passage to folders below root, or nil if the task's user needs none.
func (l *launch) findPassage(root string, folders []string) *passage {
	if !l.SwitchUser || l.UID == 0 || len(folders) == 0 {
		return nil
	}
	path := "/"
	for name := range strings.SplitSeq(root, "/") {
		path = filepath.Join(path, name)
		if !l.maySearch(path) {
			return &passage{Closed: path, Folders: folders}
		}
	}
	return nil
}

// maySearch reports whether a folder's mode lets the task's user search it; see path_resolution(7).
func (l *launch) maySearch(path string) bool {
	var st unix.Stat_t
	switch {
	case unix.Stat(path, &st) != nil:
		return true // whatever uses the path reports the error
	case int(st.Uid) == l.UID:
		return st.Mode&unix.S_IXUSR != 0
	case int(st.Gid) == l.GID || slices.Contains(l.Groups, st.Gid):
		return st.Mode&unix.S_IXGRP != 0
	}
	return st.Mode&unix.S_IXOTH != 0
}

// open mounts the passage. The calling thread must be in the task's own mount namespace.
func (p *passage) open() error {
	var sources []string // by descriptor, as the tmpfs hides their paths
	for _, folder := range p.Folders {
		f, err := os.Open(folder)
		if err != nil {
			return err
		}
		defer f.Close()
		sources = append(sources, fmt.Sprintf("/proc/self/fd/%d", f.Fd()))
	}
	if err := unix.Mount("tmpfs", p.Closed, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=755"); err != nil {
		return fmt.Errorf("cannot replace %q in the task's namespace: %w", p.Closed, err)
	}
	oldUmask := unix.Umask(0o022) // this only affects the thread, since it has unshared CLONE_FS
	defer unix.Umask(oldUmask)
	for i, folder := range p.Folders {
		if err := os.MkdirAll(folder, 0o755); err != nil {
			return err
		}
		if err := unix.Mount(sources[i], folder, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
			return fmt.Errorf("cannot mount %q: %w", folder, err)
		}
	}
	return nil
}
