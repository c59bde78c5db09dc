package process

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"orch/internal/testneed"
)

// If a thread of this program joins a task's cgroup to start a process there, this
// program must not count as one of the task's processes, as those get killed.
func TestAThreadInTheCgroupIsNoneOfItsProcesses(t *testing.T) {
	if isUnified() {
		return // with cgroups of version 2, no thread joins
	}
	testneed.Root(t)
	l := limits{Name: "test-threads"}
	made, err := l.create()
	testneed.Machine(t, fmt.Sprint("the right to create a cgroup: ", err), err == nil && made)
	t.Cleanup(l.remove)
	cmd := exec.Command("sleep", "1000")
	var got []int
	err = inTask(&launch{Cgroup: l}, true, func() error { return nil }, func(*syscall.SysProcAttr) error {
		if err := cmd.Start(); err != nil {
			return err
		}
		got = l.procsBut(0) // as in another process, such as the task's shim
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if slices.Contains(got, os.Getpid()) {
		t.Errorf("this program, %d, is among %v", os.Getpid(), got)
	}
	if !slices.Contains(got, cmd.Process.Pid) {
		t.Errorf("the process that was started there, %d, isn't among %v", cmd.Process.Pid, got)
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}
