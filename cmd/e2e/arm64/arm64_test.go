// Package arm64 tests the program for linux/arm64 under qemu-user.
//
//orch:covers cmd/e2e/arm64 playbooks/eval go.mod
package arm64

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/internal/shellwords"
	"orch/internal/testneed"
)

func TestMain(m *testing.M) { os.Exit(e2e.Main(m)) }

// emulated builds orch for arm64 and returns a script that runs it. Without a handler in binfmt_misc, the kernel can't
// start the children that evaluate playbooks, so the program is linked to start them through the script, too.
func emulated(t *testing.T) string {
	const emulator = "qemu-aarch64"
	testneed.Programs(t, emulator)
	qemu, err := exec.LookPath(emulator) // children have no PATH
	require.NoError(t, err)
	dir := t.TempDir()
	program, script := filepath.Join(dir, "orch-arm64"), filepath.Join(dir, "orch")
	text := fmt.Sprintf("#!/bin/sh\nexec %s %s \"$@\"\n", shellwords.Quote(qemu), shellwords.Quote(program))
	require.NoError(t, os.WriteFile(script, []byte(text), 0o700))
	build := e2e.Command(t, "go", "build", "-o", program,
		"-ldflags", "-s -w -X 'orch/internal/child.self="+script+"'", "orch/cmd/orch")
	build.Env = append(os.Environ(), "GOOS=linux", "GOARCH=arm64", "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	require.NoError(t, err, string(out))
	return script
}

func TestTheProgramRunsOnArm64(t *testing.T) {
	c := e2e.NewLocal(t)
	script := emulated(t)
	try := func(args ...string) (string, error) {
		cmd := c.Command(args...)
		cmd.Path = script
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	orch := func(args ...string) string {
		t.Helper()
		out, err := try(args...)
		require.NoError(t, err, "orch %s\n%s", strings.Join(args, " "), out)
		return out
	}

	require.Regexp(t, `^orch \S+`, orch("version"))

	c.Write("nap.star", `stack("nap", services = [
    service("sleeper", runtime = "process", command = ["sleep", "3600"], update = rollout(monitor = "0s")),
])
`)
	require.JSONEq(t, c.Orch("eval", "nap.star"), orch("eval", "nap.star"))

	c.Write("sum_test.star", "def test_sum(t):\n    t.eq(1 << 40, 1099511627776)\n")
	require.Contains(t, orch("test", "sum_test.star"), "1 passed")

	// The emulator ignores RLIMIT_DATA, so the child has to limit itself, as it does on macOS.
	c.Write("bomb.star", "x = len('abcd' * 268000000 + 'e')\n")
	out, err := try("eval", "bomb.star")
	require.Error(t, err)
	require.Contains(t, out, "used more than 512 MiB")

	c.Orch("run", "-d", c.Write("empty.star", `stack("empty")`))
	require.Contains(t, orch("run", "nap.star"), "Converged")
	require.Contains(t, orch("ps"), "nap/sleeper.1")
	require.Contains(t, orch("exec", "nap/sleeper", "echo", "from the task"), "from the task\n")
}
