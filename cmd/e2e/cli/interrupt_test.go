package cli

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"orch/cmd/e2e"
)

// A command that evaluates a playbook ends with the first signal at any time: here it reads from a pipe without a
// writer.
func TestInterruptEndsCommands(t *testing.T) {
	for _, command := range []string{"eval", "plan", "params", "fmt", "lint", "test", "repl"} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			file := filepath.Join(dir, "pipe_test.star")
			if err := syscall.Mkfifo(file, 0o600); err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), e2e.Awaited)
			defer cancel()
			cmd := e2e.Logged(t, exec.CommandContext(ctx, e2e.Orch(), command, file))
			cmd.Env = []string{"HOME=" + dir, "ORCH_HOME=" + dir}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			var born []string
			e2e.Becomes(e2e.Awaited, func() bool {
				born = children(cmd.Process.Pid)
				return len(born) > 0
			})
			cmd.Process.Signal(syscall.SIGTERM)
			cmd.Wait()
			if code := cmd.ProcessState.ExitCode(); code != 130 {
				t.Errorf("it ended with %v, want exit code 130", cmd.ProcessState)
			}
			gone := func(pid string) bool { _, err := os.Stat("/proc/" + pid); return err != nil }
			if !e2e.Becomes(e2e.Awaited, func() bool {
				born = slices.DeleteFunc(born, gone)
				return len(born) == 0
			}) {
				t.Errorf("processes %v are left", born)
			}
		})
	}
}

// children returns the pids of a process's children.
func children(parent int) (all []string) {
	found, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, file := range found {
		text, err := os.ReadFile(file)
		if err == nil && strings.Contains(string(text), fmt.Sprintf("\nPPid:\t%d\n", parent)) {
			all = append(all, filepath.Base(filepath.Dir(file)))
		}
	}
	return all
}
