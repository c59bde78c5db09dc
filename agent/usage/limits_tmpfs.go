package usage

import (
	"maps"
	"os"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/internal/diskspace"
)

// readTmpfs returns the gauges for some of the file systems in memory that the process with a folder in /proc sees.
func (l *Limits) readTmpfs(folder string, isWanted func(path string) bool) (all []Gauge) {
	table, _ := os.ReadFile(folder + "/mountinfo") // it may have just ended
	for _, path := range writableTmpfs(string(table)) {
		if !isWanted(path) {
			continue
		}
		space, err := diskspace.Of(folder + "/root" + path)
		if err != nil {
			continue // without root, the agent can't enter a container
		}
		all = appendIfHigh(all, Gauge{api.LimitTmpfsBytes, path, space.Used, space.Size})
		all = appendIfHigh(all, Gauge{api.LimitTmpfsInodes, path, space.InodesUsed, space.Inodes})
	}
	return all
}

// writableTmpfs returns the sorted paths at which a whole tmpfs is mounted for writing, by a table in the format of
// proc_pid_mountinfo(5). Parts of one, such as the files of secrets, belong to the host.
func writableTmpfs(table string) []string {
	paths := map[string]bool{}
	for line := range strings.Lines(table) { // "36 35 0:52 / /dev/shm rw,nosuid - tmpfs shm rw,size=65536k"
		before, after, _ := strings.Cut(line, " - ")
		ofMount := strings.Fields(before)
		if len(ofMount) < 6 {
			continue
		}
		path := strings.ReplaceAll(ofMount[4], `\040`, " ")
		// This mount hides the earlier ones at its path and below. It may be of a kind whose measuring can hang.
		maps.DeleteFunc(paths, func(earlier string, _ bool) bool {
			return path != "/" && strings.HasPrefix(earlier+"/", path+"/")
		})
		if strings.HasPrefix(after, "tmpfs ") && ofMount[3] == "/" && !refusesWrites(ofMount[5]) {
			paths[path] = true
		}
	}
	return slices.Sorted(maps.Keys(paths))
}
