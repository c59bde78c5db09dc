package usage

import (
	"errors"

	"golang.org/x/sys/unix"

	"orch/engine/api"
)

// tryInotify watches a path for a moment, and returns the resource that is lacking for that, or "".
func tryInotify(path string) string {
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC)
	if errors.Is(err, unix.EMFILE) {
		return api.LimitInotifyInstances
	}
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	if _, err := unix.InotifyAddWatch(fd, path, unix.IN_DELETE_SELF); errors.Is(err, unix.ENOSPC) {
		return api.LimitInotifyWatches
	}
	return ""
}
