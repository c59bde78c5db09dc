package testhosts

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// ThrottleDocker limits the host's Docker daemon, with containerd and all that they run except containers, to a
// percentage of one core. It lasts until Docker restarts.
func (h *Host) ThrottleDocker(percent int) error {
	write := func(dir, file string, value any) error {
		return os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, value), 0)
	}
	top, limit := "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"
	if _, err := os.Stat(top); err != nil { // cgroups v2
		top, limit = "/sys/fs/cgroup", "cpu.max"
	}
	dir := filepath.Join(top, h.set.name, "docker-"+h.Name)
	pids, err := h.Processes("dockerd", "containerd", "containerd-shim-runc-v2")
	if err = errors.Join(err, os.MkdirAll(dir, 0o755)); limit == "cpu.max" {
		err = errors.Join(err, write(filepath.Dir(dir), "cgroup.subtree_control", "+cpu"))
	}
	err = errors.Join(err, write(dir, limit, percent*1000)) // of a period of 100,000 microseconds
	for _, pid := range pids {
		err = errors.Join(err, write(dir, "cgroup.procs", pid))
	}
	return err
}
