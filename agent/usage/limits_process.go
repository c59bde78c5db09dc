package usage

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"strings"

	"orch/agent/task"
	"orch/engine/api"
)

// A sample reads the firstProcesses of a task, which are usually its oldest, and processesInTurn of the others.
const (
	firstProcesses  = 8
	processesInTurn = 56
)

// A process with a lower limit than these has confined itself, as Dovecot's and OpenSSH's do until a client has logged
// in. It is meant to be at that limit, and no `ulimits` would raise it.
const (
	minOpenFilesLimit = 64
	minThreadsLimit   = 2
)

func (l *Limits) folderOf(pid int) string { return l.Reader.path + "/" + strconv.Itoa(pid) }

// readProcesses returns the gauges for the limits that each process has to itself, at most one of each kind.
func (l *Limits) readProcesses(p task.Processes, w *watchedPart) (all []Gauge) {
	var files, threads Gauge
	pids := w.takeTurn(l.processesOf(p, w))
	w.busiest = ""
	for _, pid := range pids {
		folder := l.Reader.path + "/" + pid
		text, _ := readFile(folder+"/limits", l.buf) // one that has ended has no limits
		maxFiles := firstNumber(text, "Max open files")
		maxThreads := firstNumber(text, "Max processes")
		text, _ = readFile(folder+"/status", l.buf)
		tableSize := firstNumber(text, "FDSize:")
		user := firstWord(text, "Uid:")

		// The table never has fewer slots than there are open files.
		if maxFiles >= minOpenFilesLimit && isHigh(tableSize, maxFiles) {
			g := Gauge{Resource: api.LimitOpenFiles, Used: countOpenFiles(folder), Max: maxFiles}
			if g.isFullerThan(files) {
				files = g
				w.busiest = pid
			}
		}
		// The limit counts all threads of the user on the host, and doesn't apply to root (setrlimit(2)).
		isLimited := user != "0" && maxThreads >= minThreadsLimit
		isFirstFound := threads.Max == 0
		if isLimited && isFirstFound && isHigh(l.hostThreads(), maxThreads) {
			threads = Gauge{Resource: api.LimitUserProcesses, Of: user, Used: l.userThreads()[user], Max: maxThreads}
		}
	}
	return appendIfHigh(appendIfHigh(nil, files), threads)
}

func (g Gauge) isFullerThan(other Gauge) bool {
	return other.Max == 0 || float64(g.Used)/float64(g.Max) > float64(other.Used)/float64(other.Max)
}

// processesOf returns the pids of a part. Without a cgroup, it only finds as many as one sample reads.
func (l *Limits) processesOf(p task.Processes, w *watchedPart) []string {
	if w.group != nil {
		if pids, err := w.group.processes(l.buf); err == nil {
			return pids
		}
	}
	pids := []string{strconv.Itoa(p.PID)}
	for i := 0; i < len(pids) && len(pids) < firstProcesses+processesInTurn; i++ { // pids grows
		children, _ := readFile(l.Reader.path+"/"+pids[i]+"/task/"+pids[i]+"/children", l.buf) // it may have ended
		pids = append(pids, strings.Fields(string(children))...)
	}
	return pids
}

// takeTurn returns the processes to read in this sample.
func (w *watchedPart) takeTurn(pids []string) []string {
	if len(pids) <= firstProcesses+processesInTurn {
		return pids
	}
	chosen := slices.Clone(pids[:firstProcesses])
	others := pids[firstProcesses:]
	for range processesInTurn {
		w.next = (w.next + 1) % len(others)
		chosen = append(chosen, others[w.next])
	}
	if slices.Contains(others, w.busiest) { // or else its finding would come and go with its turn
		chosen = append(chosen, w.busiest)
	}
	return chosen
}

// countOpenFiles returns how many files the process with a folder in /proc has open, or 0 if that isn't known.
func countOpenFiles(folder string) uint64 {
	if info, err := os.Stat(folder + "/fd"); err == nil && info.Size() > 0 {
		return uint64(info.Size()) // since Linux 6.2
	}
	dir, err := os.Open(folder + "/fd")
	if err != nil {
		return 0
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(0) // the process may end meanwhile
	return uint64(len(names))
}

// countThreadsByUser reads all processes of the host. It returns their threads by the id of their real user.
func (l *Limits) countThreadsByUser() map[string]uint64 {
	threads := map[string]uint64{}
	all, _ := l.Reader.proc.AllProcs()
	for _, p := range all {
		status, _ := readFile(l.folderOf(p.PID)+"/status", l.buf) // it may have ended
		threads[firstWord(status, "Uid:")] += firstNumber(status, "Threads:")
	}
	return threads
}

// firstWord returns the first word after the name with which a line starts, or "".
func firstWord(text []byte, name string) string {
	for line := range bytes.Lines(text) {
		if rest, isNamed := bytes.CutPrefix(line, []byte(name)); isNamed {
			for word := range bytes.FieldsSeq(rest) {
				return string(word)
			}
		}
	}
	return ""
}

// firstNumber is like firstWord. It returns 0 for anything but a number, such as "unlimited".
func firstNumber(text []byte, name string) uint64 {
	n, _ := strconv.ParseUint(firstWord(text, name), 10, 64)
	return n
}
