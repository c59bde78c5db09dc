package docker

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"orch/internal/testneed"
)

// TestHoldProgram runs the program that keeps a network, as far as this machine can.
func TestHoldProgram(t *testing.T) {
	if _, err := holdProgram("s390x"); err == nil {
		t.Error("s390x has a program")
	}
	program, err := holdProgram(runtime.GOARCH)
	testneed.Machine(t, "an amd64 or arm64 processor", err == nil)
	file := filepath.Join(t.TempDir(), "hold")
	if err := os.WriteFile(file, program, 0o700); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(file)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	proc := fmt.Sprintf("/proc/%d/", cmd.Process.Pid)
	for { // until the kernel has loaded it, and it sleeps
		exe, err := os.Readlink(proc + "exe")
		status, _ := os.ReadFile(proc + "status")
		switch {
		case err != nil || strings.Contains(string(status), "State:\tZ"):
			t.Fatalf("it ended: %v", cmd.Wait())
		case exe == file && strings.Contains(string(status), "State:\tS"):
		default:
			runtime.Gosched()
			continue
		}
		break
	}
	if err := cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	if _, err := cmd.Process.Wait(); err != nil {
		t.Error(err)
	}
}
