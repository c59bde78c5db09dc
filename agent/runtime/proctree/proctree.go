// Package proctree finds processes of this host by their ancestry and by marks
// in their environment, and kills them. It reads /proc and has no state.
package proctree

import (
	"bytes"
	"context"
	"crypto/rand"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"orch/internal/wake"
)

// Stat is the part of /proc/PID/stat (proc(5)) that identifies a process.
type Stat struct {
	State  byte
	Parent int
	Group  int
	// Exiting is set once the process has begun to exit (PF_EXITING).
	Exiting bool
	Start   uint64 // clock ticks since boot: process ids are reused, this pair isn't
	Ignored uint64 // bit n-1 is set if it ignores signal n
}

// Ended reports whether the process only waits to be reaped.
func (s Stat) Ended() bool { return s.State == 'Z' || s.State == 'X' }

// Read returns the state of a process; ok is false if it is gone.
func Read(pid int) (s Stat, ok bool) { return readStat("/proc/" + strconv.Itoa(pid)) }

// IsStopped reports whether no thread of a process can run: it is stopped by a signal, or has ended.
func IsStopped(pid int) bool {
	dir := "/proc/" + strconv.Itoa(pid) + "/task/"
	threads, _ := os.ReadDir(dir)
	return !slices.ContainsFunc(threads, func(thread os.DirEntry) bool {
		s, ok := readStat(dir + thread.Name())
		isStopped := s.State == 'T' || s.State == 't' // by a signal, or by a debugger
		return ok && !s.Ended() && !isStopped
	})
}

// These are the positions of the fields that follow the name in /proc/PID/stat. Their numbers in proc(5) are 3 higher.
const (
	fieldState   = 0
	fieldParent  = 1
	fieldGroup   = 2
	fieldFlags   = 6
	fieldStart   = 19
	fieldIgnored = 30
)

// flagExiting is PF_EXITING in the kernel's include/linux/sched.h.
const flagExiting = 0x4

func readStat(dir string) (s Stat, ok bool) {
	text, err := os.ReadFile(dir + "/stat")
	if err != nil {
		return s, false
	}
	// The name in parentheses may contain any character, so find the last ")".
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) <= fieldIgnored {
		return s, false
	}
	s.State = fields[fieldState][0]
	s.Parent, _ = strconv.Atoi(fields[fieldParent])
	s.Group, _ = strconv.Atoi(fields[fieldGroup])
	s.Ignored, _ = strconv.ParseUint(fields[fieldIgnored], 10, 64)
	flags, _ := strconv.ParseUint(fields[fieldFlags], 10, 64)
	s.Exiting = flags&flagExiting != 0
	s.Start, err = strconv.ParseUint(fields[fieldStart], 10, 64)
	return s, err == nil
}

// pids returns the ids of all processes on this host.
func pids() []int {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	var all []int
	for _, n := range names {
		if pid, err := strconv.Atoi(n); err == nil {
			all = append(all, pid)
		}
	}
	return all
}

// Find returns a live process that matches, or 0.
func Find(match func(pid int, s Stat) bool) int {
	for _, pid := range pids() {
		if s, ok := Read(pid); ok && !s.Ended() && match(pid, s) {
			return pid
		}
	}
	return 0
}

// Cgroups returns the text of /proc/PID/cgroup for all processes.
func Cgroups() map[int]string {
	all := map[int]string{}
	for _, pid := range pids() {
		if text, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup"); err == nil {
			all[pid] = string(text)
		}
	}
	return all
}

// Descendants returns the live descendants of roots, without roots themselves.
func Descendants(roots ...int) []int {
	if len(roots) == 0 {
		return nil
	}
	children, ended := map[int][]int{}, map[int]bool{}
	for _, pid := range pids() {
		if s, ok := Read(pid); ok {
			children[s.Parent] = append(children[s.Parent], pid)
			ended[pid] = s.Ended()
		}
	}
	var all []int
	for next := slices.Clone(roots); len(next) > 0; next = next[1:] {
		for _, pid := range children[next[0]] {
			next = append(next, pid)
			if !ended[pid] {
				all = append(all, pid)
			}
		}
		delete(children, next[0]) // a root may descend from another
	}
	return all
}

// Marked returns the live processes that have mark, a NAME=VALUE, in their
// environment. Children inherit it, and keep it if they are reparented.
func Marked(mark string) []int {
	var all []int
	for _, pid := range pids() {
		env, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/environ")
		if err != nil || !bytes.Contains(append([]byte{0}, env...), []byte("\x00"+mark+"\x00")) {
			continue
		}
		if s, ok := Read(pid); ok && !s.Ended() {
			all = append(all, pid)
		}
	}
	return all
}

// Kill sends SIGKILL to the processes that list returns until it returns none. It
// returns the error of ctx if that ends first.
func Kill(ctx context.Context, list func() []int) error {
	for pause := time.Millisecond; ; pause = min(2*pause, 50*time.Millisecond) {
		found := list()
		if len(found) == 0 {
			return nil
		}
		for _, pid := range found {
			_ = unix.Kill(pid, unix.SIGKILL)
		}
		if !wake.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

// killTimeout is the timeout of KillMarked: SIGKILL takes effect at once unless a
// process is stuck in the kernel.
const killTimeout = 5 * time.Second

// NewMark returns a unique entry for a command's environment, by which KillMarked
// finds the command and its children.
func NewMark() string { return "ORCH_EXEC=" + rand.Text() }

// KillMarked kills the processes with mark in their environment and their
// descendants, which may have changed their environment.
func KillMarked(ctx context.Context, mark string) error {
	ctx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()
	return Kill(ctx, func() []int {
		found := Marked(mark)
		return append(found, Descendants(found...)...)
	})
}
