package usage

import (
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// group is the cgroup that a task has to itself: one folder with cgroups version 2, one for each controller with
// version 1 (see cgroups(7)).
type group struct {
	unified string            // version 2
	folders map[string]string // version 1, by controller
}

// groupOf returns the cgroup whose path contains name, of those that a process is in, or nil if no path does. root is
// the mount point of the cgroup file systems.
func groupOf(all []procfs.Cgroup, root, name string) *group {
	g := &group{folders: map[string]string{}}
	for _, c := range all {
		if name == "" || !strings.Contains(c.Path, name) {
			continue
		}
		for _, controller := range c.Controllers {
			g.folders[controller] = filepath.Join(root, controller, c.Path)
		}
		if c.HierarchyID == 0 {
			g.unified = filepath.Join(root, c.Path)
		}
	}
	switch {
	case len(g.folders) > 0:
		g.unified = "" // a host that mounts both versions has its controllers in version 1
	case g.unified == "":
		return nil
	}
	return g
}

// read returns a file of the cgroup: unified with version 2, and file in the folder of controller with version 1.
func (g *group) read(buf []byte, unified, controller, file string) ([]byte, error) {
	if g.unified != "" {
		return readFile(g.unified+"/"+unified, buf)
	}
	if g.folders[controller] == "" {
		return nil, errMissing
	}
	return readFile(g.folders[controller]+"/"+file, buf)
}

// processes returns the ids of the processes.
func (g *group) processes(buf []byte) (pids []string, err error) {
	err = errMissing
	for _, controller := range []string{"pids", "memory", "cpu"} { // all have the same processes
		var text []byte
		if text, err = g.read(buf, "cgroup.procs", controller, "cgroup.procs"); err == nil {
			return strings.Fields(string(text)), nil
		}
	}
	return nil, err
}

// cpu returns the CPU time in seconds.
func (g *group) cpu(buf []byte) (float64, error) {
	text, err := g.read(buf, "cpu.stat", "cpuacct", "cpuacct.usage")
	if err != nil {
		return 0, err
	}
	if g.unified != "" {
		n, err := field(text, "usage_usec")
		return float64(n) / 1e6, err
	}
	n, err := number(text)
	return float64(n) / 1e9, err
}

// cpuQuota returns how many thousandths of a CPU the processes may use, or 0 if there is no limit.
func (g *group) cpuQuota(buf []byte) uint64 {
	text, _ := g.read(buf, "cpu.max", "cpu", "cpu.cfs_quota_us") // without the controller, there is no limit
	quotaText, periodText, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	quota, err := strconv.ParseUint(quotaText, 10, 64)
	if err != nil {
		return 0 // version 2 says "max", and version 1 says -1
	}
	if g.unified == "" {
		text, _ = g.read(buf, "", "cpu", "cpu.cfs_period_us")
		periodText = strings.TrimSpace(string(text))
	}
	period, err := strconv.ParseUint(periodText, 10, 64)
	if err != nil || period == 0 {
		return 0
	}
	return 1000 * quota / period
}

// memory returns the bytes in use. Like `docker stats`, it leaves out cached files that weren't used recently.
// anonymous is the part that the kernel can't take back.
func (g *group) memory(buf []byte) (used, anonymous uint64, err error) {
	text, err := g.read(buf, "memory.current", "memory", "memory.usage_in_bytes")
	if err != nil {
		return 0, 0, err
	}
	if used, err = number(text); err != nil {
		return 0, 0, err
	}
	if text, err = g.read(buf, "memory.stat", "memory", "memory.stat"); err != nil {
		return 0, 0, err
	}
	stat := func(unifiedName, legacyName string) (uint64, error) {
		if g.unified != "" {
			return field(text, unifiedName)
		}
		return field(text, legacyName)
	}
	inactive, err := stat("inactive_file", "total_inactive_file")
	private, _ := stat("anon", "total_rss") // a line that an old kernel lacks counts nothing
	shared, _ := stat("shmem", "total_shmem")
	return used - min(inactive, used), private + shared, err
}

// disk returns the bytes that were read from and written to block devices. With version 1, which doesn't know who wrote
// a page of the page cache, it fails.
func (g *group) disk(buf []byte) (read, written uint64, err error) {
	text, err := g.read(buf, "io.stat", "", "")
	if err != nil {
		return 0, 0, err
	}
	for word := range strings.FieldsSeq(string(text)) { // "259:0 rbytes=4096 wbytes=0 rios=1"
		switch name, value, _ := strings.Cut(word, "="); name {
		case "rbytes":
			n, _ := number([]byte(value))
			read += n
		case "wbytes":
			n, _ := number([]byte(value))
			written += n
		}
	}
	return read, written, nil
}
