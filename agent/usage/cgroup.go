package usage

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// group is the cgroup that a task has to itself: one folder with cgroups version 2, one for each controller with
// version 1 (see cgroups(7)).
type group struct {
	unified string            // version 2
	folders map[string]string // version 1, by controller
}

// groupOf returns the cgroup whose folder has name in its name, of those that a process is in or below, or nil if there
// is none. root is the mount point of the cgroup file systems.
func groupOf(all []procfs.Cgroup, root, name string) *group {
	g := &group{folders: map[string]string{}}
	for _, c := range all {
		before, after, isFound := strings.Cut(c.Path, name)
		if name == "" || !isFound {
			continue
		}
		// A task that runs systemd or Docker moves its first process into a nested cgroup, such as init.scope.
		suffix, _, _ := strings.Cut(after, "/")
		path := before + name + suffix
		for _, controller := range c.Controllers {
			g.folders[controller] = filepath.Join(root, controller, path)
		}
		if c.HierarchyID == 0 {
			g.unified = filepath.Join(root, path)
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

// processes returns the ids of the processes, including those in nested cgroups.
func (g *group) processes(buf []byte) ([]string, error) {
	if g.unified != "" {
		return processesIn(g.unified, buf)
	}
	for _, controller := range []string{"pids", "memory", "cpu"} { // all have the same processes
		if g.folders[controller] == "" {
			continue
		}
		if pids, err := processesIn(g.folders[controller], buf); err == nil {
			return pids, nil
		}
	}
	return nil, errMissing
}

// processesIn returns the processes in the folder of a cgroup and in all folders below it. Unlike the counters,
// cgroup.procs doesn't include nested cgroups.
func processesIn(folder string, buf []byte) ([]string, error) {
	text, err := readFile(folder+"/cgroup.procs", buf)
	if err != nil {
		return nil, err
	}
	pids := strings.Fields(string(text))

	// Few cgroups have nested ones, and a list of their many files is slow. A folder without folders has two links.
	var stat unix.Stat_t
	if err := unix.Stat(folder, &stat); err == nil && stat.Nlink == 2 {
		return pids, nil
	}
	entries, _ := os.ReadDir(folder) // A cgroup may be removed at any time.
	for _, entry := range entries {
		if entry.IsDir() {
			nested, _ := processesIn(folder+"/"+entry.Name(), buf)
			pids = append(pids, nested...)
		}
	}
	return pids, nil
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
