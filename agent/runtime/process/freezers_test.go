package process

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"orch/agent/runtime/proctree"
	"orch/internal/testneed"
)

func forkingShell() *exec.Cmd { return exec.Command("sh", "-c", "while :; do /bin/true; done") }

// startTree starts a program, and returns a function that lists its processes, the program itself last.
func startTree(t *testing.T, cmd *exec.Cmd) func() []int {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = unix.Kill(-cmd.Process.Pid, unix.SIGKILL)
		_ = cmd.Wait()
	})
	return func() []int { return append(proctree.Descendants(cmd.Process.Pid), cmd.Process.Pid) }
}

func freezeAndThaw(t *testing.T, f freezer, whileFrozen func()) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.NoError(t, pollUntil(ctx, func() bool {
		done, err := f.step()
		require.NoError(t, err)
		return done
	}))
	whileFrozen()
	was, err := f.thaw()
	require.NoError(t, err)
	require.True(t, was)
}

func TestSignalsStopAShellThatForks(t *testing.T) {
	procs := startTree(t, forkingShell())
	for range 5 {
		f := &signalFreezer{procs: procs}
		freezeAndThaw(t, f, func() {
			for _, pid := range procs() {
				require.True(t, proctree.IsStopped(pid))
			}
		})
		was, err := f.thaw()
		require.NoError(t, err)
		require.False(t, was)
	}
}

func TestSignalsStopTheParentOfAVfork(t *testing.T) {
	const variable = "ORCH_TEST_VFORK"
	if os.Getenv(variable) != "" {
		vforkAndStop()
		<-t.Context().Done() // it is killed before that
	}
	cmd := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$", "-test.timeout=5m")
	cmd.Env = []string{variable + "=1"}
	procs := startTree(t, cmd)
	require.NoError(t, pollUntil(t.Context(), func() bool {
		return len(procs()) == 2 && proctree.IsStopped(procs()[0])
	}))
	freezeAndThaw(t, &signalFreezer{procs: procs}, func() { require.True(t, proctree.IsStopped(cmd.Process.Pid)) })
}

// vforkAndStop waits as vfork(2) does, for a child that is stopped before it can exit.
//
//go:norace
func vforkAndStop() {
	if pid, _, _ := syscall.RawSyscall(unix.SYS_CLONE, unix.CLONE_VFORK|uintptr(unix.SIGCHLD), 0, 0); pid == 0 {
		pid, _, _ = syscall.RawSyscall(unix.SYS_GETPID, 0, 0, 0)
		_, _, _ = syscall.RawSyscall(unix.SYS_KILL, pid, uintptr(unix.SIGSTOP), 0)
		_, _, _ = syscall.RawSyscall(unix.SYS_EXIT_GROUP, 0, 0, 0)
	}
}

// The conformance suite only uses this freezer on a host that has nothing but version 2.
func TestUnifiedFreezer(t *testing.T) {
	root := cgroupRoot
	if !isUnified() {
		root += "/unified"
	}
	dir, err := os.MkdirTemp(root, "orch-test-")
	testneed.Machine(t, fmt.Sprint("the right to create a cgroup of version 2: ", err), err == nil)
	t.Cleanup(func() {
		require.NoError(t, pollUntil(context.Background(), func() bool { return unix.Rmdir(dir) != unix.EBUSY }))
	})
	procs := startTree(t, forkingShell())()
	require.NoError(t, put(dir, "cgroup.procs", strconv.Itoa(procs[len(procs)-1])))
	events := func() []string {
		text, err := os.ReadFile(filepath.Join(dir, "cgroup.events"))
		require.NoError(t, err)
		return strings.Split(string(text), "\n")
	}
	freezeAndThaw(t, unifiedFreezer(dir), func() { require.Contains(t, events(), "frozen 1") })
	require.NoError(t, pollUntil(t.Context(), func() bool { return events()[1] == "frozen 0" }))
}
