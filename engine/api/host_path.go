package api

import (
	"slices"
	"strings"
)

// IsHostPath reports whether a clean path belongs to the host or doesn't outlast a reboot, so that it holds no data of
// the tasks that mount it.
func IsHostPath(path string) bool {
	if strings.HasPrefix(path, "/run/media/") { // where desktops mount disks
		return false
	}
	isIn := func(tree string) bool { return path == tree || strings.HasPrefix(path, tree+"/") }
	return slices.Contains(hostPaths, path) || slices.ContainsFunc(hostTrees, isIn)
}

// hostTrees, and the paths below them, belong to the host or don't outlast a reboot.
var hostTrees = []string{
	"/boot", "/dev", "/etc/ssl/certs", "/lib/modules", "/run", "/tmp/.X11-unix", "/usr/lib/modules",
	"/usr/share/zoneinfo", "/var/lib/docker/containers", "/var/lock", "/var/run",
}

// hostPaths belong to the host, and tasks mount them to look at it. Paths below them may hold data.
var hostPaths = []string{
	"/", "/bin/docker", "/etc", "/etc/group", "/etc/hostname", "/etc/hosts", "/etc/localtime", "/etc/machine-id",
	"/etc/os-release", "/etc/passwd", "/etc/resolv.conf", "/etc/timezone", "/tmp", "/usr/bin/docker",
	"/usr/local/bin/docker", "/var/lib/docker", "/var/lib/docker/volumes",
}
