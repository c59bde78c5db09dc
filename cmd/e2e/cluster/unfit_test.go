package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"orch/internal/testneed"
)

// limitFiles limits how many more files a host's daemon can open. It returns a function that lifts the limit.
func (f *fleet) limitFiles(name string, more int) (lift func()) {
	f.Helper()
	pid := f.pid(name)
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	if err != nil {
		f.Fatal(err)
	}
	var old unix.Rlimit
	if err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &old); err != nil {
		f.Fatal(err)
	}
	few := unix.Rlimit{Cur: uint64(len(open) + more), Max: old.Max}
	if err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, &few, nil); err != nil {
		f.Fatal(err)
	}
	return func() {
		if err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, &old, nil); err != nil {
			f.Error(err)
		}
	}
}

// says waits until the line of a command's output that starts with a name contains words.
func (f *fleet) says(at, name, words string, args ...string) {
	f.Helper()
	f.eventually(fmt.Sprintf("orch %s says %q of %s", strings.Join(args, " "), words, name), func() bool {
		out, _ := f.try(at, args...)
		for line := range strings.Lines(out) {
			if strings.HasPrefix(line, name+" ") && strings.Contains(line, words) {
				return true
			}
		}
		return false
	})
}

// A leader without file descriptors lets another engine lead. Only the status of the engines shows it.
func TestLeaderWithoutFileDescriptors(t *testing.T) {
	f := newFleet(t)
	f.three()
	f.up("n1", "n1", "n2", "n3")
	first := f.leader("n1")
	at := f.other(first)
	f.on(at, "node", "pause", first) // it couldn't start tasks either
	lift := f.limitFiles(first, 4)
	f.deploy(at, 2)
	f.eventually("another leads", func() bool { return f.leader(at) != first })
	f.says(at, first, "no file descriptors left", "cluster", "info")
	f.says(at, first, "no file descriptors left", "node", "ls", "-o", "wide")
	f.doctor(at).Finds("no file descriptors left")
	lift()
	f.on(first, "service", "scale", "web/app=3")
	if now := f.leader(at); now == first {
		t.Error("leadership came back at once")
	}
	f.doctor(at).Healed()
}

// A failure of the only engine isn't reported as one of the playbook.
func TestEngineWithoutFileDescriptors(t *testing.T) {
	f := newFleet(t)
	f.init("n1")
	f.up("n1", "n1")
	f.deploy("n1", 1)
	lift := f.limitFiles("n1", 4)
	out, err := f.try("n1", "run", "web.star")
	var exit *exec.ExitError
	says := strings.Contains(out, `engine "n1" cannot evaluate playbooks`)
	if !errors.As(err, &exit) || exit.ExitCode() != 1 || !says {
		t.Errorf("without file descriptors: %v\n%s", err, out)
	}
	lift()
	f.on("n1", "run", "web.star")
	f.doctor("n1").Healed()
}

// A leader whose disk is full lets another engine lead.
func TestLeaderWithFullDisk(t *testing.T) {
	f := newFleet(t)
	for _, name := range []string{"n1", "n2", "n3"} {
		if err := os.Mkdir(f.home(name), 0o700); err != nil {
			t.Fatal(err)
		}
		err := syscall.Mount("orch-test", f.home(name), "tmpfs", 0, "size=64m")
		testneed.That(t, "the right to mount a tmpfs", err)
		t.Cleanup(func() {
			f.kill(name) // its lock file is in the folder that is removed
			_ = syscall.Unmount(f.home(name), syscall.MNT_DETACH)
		})
	}
	f.three()
	f.up("n1", "n1", "n2", "n3")
	first := f.leader("n1")
	at := f.other(first)
	f.on(at, "node", "pause", first)
	ballast := filepath.Join(f.home(first), "ballast")
	if err := os.WriteFile(ballast, make([]byte, 64<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk isn't full: %v", err)
	}
	f.eventually("another leads", func() bool { return f.leader(at) != first })
	f.deploy(at, 2)
	f.says(at, first, "is full", "cluster", "info")
	f.says(at, first, "is full", "node", "ls", "-o", "wide")
	f.doctor(at).Finds("is full")
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	f.on(first, "service", "scale", "web/app=3")
	f.doctor(at).Healed()
}
