package grants

import (
	"slices"
	"strings"
)

var (
	// With these, a task can read the keys of its node or connect to Docker or orch, even through a read-only mount.
	rootToRead = []string{
		"/dev/mem", "/etc/shadow", "/etc/ssh", "/proc/1", "/root", "/run/containerd", "/run/docker.sock",
		"/run/systemd", "/var/lib/docker", "/var/lib/orch", "/var/run/containerd", "/var/run/docker.sock",
	}
	// The node runs or obeys what these contain.
	rootToWrite = []string{
		"/bin", "/boot", "/dev", "/etc", "/home", "/lib", "/lib64", "/proc", "/sbin", "/sys", "/usr", "/var/spool/cron",
	}
	// These let a task mount, load code into the kernel, or access memory and files directly: see capabilities(7).
	rootCapabilities = []string{"ALL", "DAC_READ_SEARCH", "SYS_ADMIN", "SYS_BOOT", "SYS_MODULE", "SYS_RAWIO"}
	// The paths of disks and of memory start with these.
	rootDevices = []string{
		"/dev/block", "/dev/disk", "/dev/dm-", "/dev/mapper", "/dev/md", "/dev/mem", "/dev/mmcblk", "/dev/nvme",
		"/dev/sd", "/dev/vd", "/dev/xvd",
	}
)

// WhyRoot returns why a grant in its normal form amounts to root on the nodes, or "". It knows the usual cases: what a
// path or a device gives access to depends on the node.
func WhyRoot(grant string) string {
	kind, value, _ := strings.Cut(grant, ":")
	value = strings.TrimSuffix(value, "/*") // the entries of a folder count like the folder
	if value == "" {
		value = "/" // the grant was for /*, or is of a kind without a value
	}
	overlaps := func(p string) bool { return isWithin(p, value) || isWithin(value, p) }
	isDisk := func(prefix string) bool { return strings.HasPrefix(value, prefix) || isWithin(prefix, value) }
	isBind := strings.HasPrefix(kind, "bind")
	switch {
	case kind == "process":
		return "a process task can run as root, outside any container"
	case kind == "privileged":
		return "a privileged container can mount the node's disks"
	case kind == "host-pid":
		return "a task can read the files and secrets of other tasks through /proc"
	case kind == "cap" && slices.Contains(rootCapabilities, value):
		return "a task with this capability can leave its container"
	case kind == "device" && slices.ContainsFunc(rootDevices, isDisk):
		return "a task can read and write the node's disks or memory"
	case kind == "security-opt" && strings.HasPrefix(value, "systempaths"):
		return "a task can change the kernel's settings in /proc"
	case kind == "volume-option" && (value == "device" || value == "o"): // a key alone allows all values
		return "a volume's options can mount any path or disk of the node"
	case isBind && slices.ContainsFunc(rootToRead, overlaps):
		return "the path has the node's keys, its data or a socket that controls it"
	case isBind && kind != "bind-ro" && slices.ContainsFunc(rootToWrite, overlaps):
		return "a task can change files that the node runs or obeys"
	}
	return ""
}

// isWithin reports whether a clean path is a folder or below it.
func isWithin(p, folder string) bool {
	return folder == "/" || p == folder || strings.HasPrefix(p, folder+"/")
}
