package taskfiles

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"

	"orch/internal/thread"
)

// repairNamespaces removes noexec from the mounts that other mount namespaces have of the mount at top, or of files in
// it. Options don't propagate, so they remain in tasks that have started earlier, and in a Docker daemon that has a
// namespace of its own.
func repairNamespaces(top string) error {
	ours, err := mountAt(top)
	if err != nil {
		return err
	}
	processes, err := procfs.AllProcs()
	if err != nil {
		return err
	}
	var errs []error
	seen := map[string]bool{}
	for _, p := range processes {
		namespace := fmt.Sprintf("/proc/%d/ns/mnt", p.PID)
		id, err := os.Readlink(namespace)
		if err != nil || seen[id] {
			continue // with an error, the process has ended
		}
		seen[id] = true
		mounts, _ := p.MountInfo() // it may have just ended
		if points := noexecPoints(mounts, ours); len(points) > 0 {
			if err := clearNoexec(namespace, points); err != nil {
				errs = append(errs, fmt.Errorf("cannot remove noexec from the files of process %d: %w", p.PID, err))
			}
		}
	}
	return errors.Join(errs...)
}

// mountAt returns the topmost mount at a path.
func mountAt(path string) (*procfs.MountInfo, error) {
	mounts, err := procfs.GetMounts()
	if err != nil {
		return nil, err
	}
	for _, m := range slices.Backward(mounts) {
		if m.MountPoint == path {
			return m, nil
		}
	}
	return nil, fmt.Errorf("nothing is mounted at %q", path)
}

// unescape reverts how the kernel writes paths in mountinfo; see proc_pid_mountinfo(5) and getmntent(3).
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// noexecPoints returns where a namespace has mounted the folder of ours, or a part of it, with noexec.
func noexecPoints(mounts []*procfs.MountInfo, ours *procfs.MountInfo) (points []string) {
	for _, m := range mounts {
		isOurs := m.MajorMinorVer == ours.MajorMinorVer && strings.HasPrefix(m.Root+"/", ours.Root+"/")
		if _, isNoexec := m.Options["noexec"]; isOurs && isNoexec {
			points = append(points, unescape.Replace(m.MountPoint))
		}
	}
	return points
}

// clearNoexec removes noexec from mounts in a namespace, and leaves their other options. That needs Linux 5.12.
func clearNoexec(namespace string, points []string) error {
	return thread.Run(func() error {
		if err := thread.Join(namespace); err != nil {
			return err
		}
		var errs []error
		allowExec := &unix.MountAttr{Attr_clr: unix.MOUNT_ATTR_NOEXEC}
		for _, point := range points {
			if err := unix.MountSetattr(unix.AT_FDCWD, point, unix.AT_SYMLINK_NOFOLLOW, allowExec); err != nil {
				errs = append(errs, fmt.Errorf("%q: %w", point, err))
			}
		}
		return errors.Join(errs...)
	})
}
