package usage

import (
	"os"
	"slices"
	"strconv"
	"strings"

	"orch/agent/task"
)

// FailedMount returns a path at which a task's container may write, but whose disk has turned read-only, or "". It only
// reads the kernel's table of mounts, because a trial write could hang, and would keep idle disks awake.
func (r *Reader) FailedMount(parts []task.Processes) string {
	for _, p := range parts {
		if p.Reaper != 0 {
			continue // a process task sees all mounts of its host, including those that it doesn't use
		}
		table, _ := os.ReadFile(r.path + "/" + strconv.Itoa(p.PID) + "/mountinfo") // it may have just ended
		path := failedMount(string(table))
		if path == "" {
			continue
		}
		if _, isHere := r.locate(p); isHere {
			return path
		}
	}
	return ""
}

// failedMount is like FailedMount for one table, in the format of proc_pid_mountinfo(5).
func failedMount(table string) string {
	type mount struct{ device, path string }
	var failed []mount
	dockerDevice := ""
	for line := range strings.Lines(table) { // "36 35 8:17 /redis /data rw,noatime master:1 - ext4 /dev/sdb1 ro"
		before, after, _ := strings.Cut(line, " - ")
		if !strings.Contains(after, " /dev/") {
			continue // it isn't on a disk
		}
		ofMount := strings.Fields(before)
		ofDisk := strings.Fields(after)
		if len(ofMount) < 6 || len(ofDisk) < 3 {
			continue
		}
		m := mount{device: ofMount[2], path: ofMount[4]}
		if m.path == "/etc/hostname" { // Docker keeps this file in its own folder
			dockerDevice = m.device
		}
		if !refusesWrites(ofMount[5]) && refusesWrites(ofDisk[2]) {
			failed = append(failed, m)
		}
	}
	for _, m := range failed {
		if m.device != dockerDevice { // Docker's disk is reported once, as a problem of the node
			return strings.ReplaceAll(m.path, `\040`, " ")
		}
	}
	return ""
}

// refusesWrites reports whether mount options rule out writes. After an error, ext4 of newer kernels keeps "rw" and
// adds an option; see _ext4_show_options in fs/ext4/super.c.
func refusesWrites(options string) bool {
	return slices.ContainsFunc(strings.Split(options, ","), func(option string) bool {
		return option == "ro" || option == "emergency_ro" || option == "shutdown"
	})
}
