package usage

import (
	"bytes"
	"slices"
	"time"

	"orch/engine/api"
)

// hostTmpfs are the host's folders that Docker and process tasks write to, and that may be in memory.
var hostTmpfs = []string{"/dev/shm", "/run", "/tmp"}

func (l *Limits) ownFolder() string { return l.Reader.path + "/self" }

// readHost returns the gauges for the limits that all tasks of the host share.
func (l *Limits) readHost(now time.Time) (all []Gauge) {
	if files := l.numbers("/sys/fs/file-nr"); len(files) == 3 { // allocated, unused, limit
		all = appendIfHigh(all, Gauge{Resource: api.LimitOpenFiles, Used: files[0], Max: files[2]})
	}
	threads := l.hostThreads()
	// Once the ids have wrapped around, those below 300 are not used again (RESERVED_PIDS in the kernel).
	const reservedIDs = 300
	ids := l.setting("/sys/kernel/pid_max")
	all = appendIfHigh(all, Gauge{Resource: api.LimitProcessIDs, Used: threads + reservedIDs, Max: ids})
	all = appendIfHigh(all, Gauge{Resource: api.LimitThreads, Used: threads, Max: l.setting("/sys/kernel/threads-max")})
	all = appendIfHigh(all, Gauge{
		Resource: api.LimitConnections,
		Used:     l.setting("/sys/net/netfilter/nf_conntrack_count"),
		Max:      l.setting("/sys/net/netfilter/nf_conntrack_max"),
	})
	all = append(all, l.readPorts(l.ownFolder(), &l.hostPorts, now)...)
	all = append(all, l.readTmpfs(l.ownFolder(), func(path string) bool { return slices.Contains(hostTmpfs, path) })...)
	// The attempt wakes a thread of the kernel, which an idle host is spared.
	if l.hasTaskRun || len(l.host) > 0 {
		all = append(all, l.readInotify()...)
	}
	return all
}

// readInotify returns a full gauge if the agent's user, which is root as in most containers, can't watch
// another file. The kernel has no counter for that, and adding up the watches of all processes would be slow.
func (l *Limits) readInotify() []Gauge {
	resource := tryInotify(l.Reader.path)
	if resource == "" {
		return nil
	}
	file := "/sys/fs/inotify/max_user_watches"
	if resource == api.LimitInotifyInstances {
		file = "/sys/fs/inotify/max_user_instances"
	}
	// The agent's own limit on open files causes the same error as a lack of instances. Then this can't be read either.
	limit := l.setting(file)
	return appendIfHigh(nil, Gauge{Resource: resource, Used: limit, Max: limit})
}

// hostThreads returns the number of threads on the host.
func (l *Limits) hostThreads() uint64 {
	text, _ := readFile(l.Reader.path+"/loadavg", l.buf) // "0.20 0.18 0.12 1/80 11206"
	_, total, _ := bytes.Cut(text, []byte("/"))
	return firstNumber(total, "")
}

// setting returns the number in a file below /proc, or 0 if the kernel lacks it.
func (l *Limits) setting(path string) uint64 {
	if all := l.numbers(path); len(all) == 1 {
		return all[0]
	}
	return 0
}

// numbers returns the numbers in a file below /proc, or nil.
func (l *Limits) numbers(path string) (all []uint64) {
	text, _ := readFile(l.Reader.path+path, l.buf)
	for word := range bytes.FieldsSeq(text) {
		n, err := number(word)
		if err != nil {
			return nil
		}
		all = append(all, n)
	}
	return all
}
