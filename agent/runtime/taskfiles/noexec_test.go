package taskfiles_test

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"orch/agent/runtime/taskfiles"
	"orch/engine/api"
	"orch/internal/testneed"
)

// TestAllowExec runs in a mount namespace of its own, whose /run is mounted as on Debian and Ubuntu.
func TestAllowExec(t *testing.T) {
	testneed.Root(t)
	testneed.Programs(t, "mount", "findmnt", "unshare")
	testneed.That(t, "mount namespaces", exec.Command("unshare", "--mount", "true").Run())
	const isInside = "ORCH_TEST_OWN_MOUNTS"
	if os.Getenv(isInside) == "" {
		self := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestAllowExec$")
		self.Env = append(os.Environ(), isInside+"=1")
		self.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
		out, err := self.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	require.NoError(t, unix.Mount("tmpfs", "/run", "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""))
	require.NoError(t, unix.Mount("", "/run", "", unix.MS_SHARED, "")) // as systemd does
	require.NoError(t, os.Mkdir("/run/orchard", 0o755))

	dir, err := taskfiles.Open("", "cluster")
	require.NoError(t, err)
	script := &api.TaskFile{Name: "start", Content: []byte("#!/bin/sh\necho started\n"), Mode: 0o555}
	source := write(t, dir, script)[0]

	task := newNamespace(t)
	target := filepath.Join(t.TempDir(), "with space")
	other := t.TempDir()
	task.run(t, "touch '"+target+"'; mount --bind -o ro,nosuid,nodev,noexec "+source+" '"+target+"'")
	task.run(t, "mount --bind /run/orchard "+other)
	daemon := newNamespace(t) // such as the Docker of a snap
	require.Contains(t, task.run(t, "'"+target+"'"), "Permission denied")

	require.NoError(t, taskfiles.AllowExec("cluster"))
	require.NoError(t, exec.Command(source).Run())
	require.Equal(t, "started", daemon.run(t, source))
	require.Equal(t, "started", task.run(t, "'"+target+"'"))
	require.Equal(t, "ro,nosuid,nodev,relatime", task.run(t, "findmnt -no VFS-OPTIONS '"+target+"'"))
	for _, notOurs := range []string{"/run", other} {
		require.Contains(t, task.run(t, "findmnt -no VFS-OPTIONS "+notOurs), "noexec")
	}

	require.NoError(t, taskfiles.AllowExec("another"))
	mounts, err := exec.Command("findmnt", "-no", "FSTYPE,VFS-OPTIONS", "/run/orch").Output()
	require.NoError(t, err)
	require.Equal(t, []string{"tmpfs", "rw,nosuid,nodev,relatime"}, strings.Fields(string(mounts)),
		"one mount in memory serves all clusters and restarts")
}

// namespace is a shell in a mount namespace that receives the mounts of this one.
type namespace struct {
	input  io.Writer
	output *bufio.Reader
}

func newNamespace(t *testing.T) namespace {
	shell := exec.CommandContext(t.Context(), "sh")
	shell.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS}
	input, err := shell.StdinPipe()
	require.NoError(t, err)
	output, err := shell.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, shell.Start())
	t.Cleanup(func() { _ = shell.Wait() }) // the context has killed it
	n := namespace{input, bufio.NewReader(output)}
	require.Empty(t, n.run(t, "mount --make-rslave /"))
	return n
}

// run returns what a line of shell code prints, with its errors.
func (n namespace) run(t *testing.T, line string) string {
	_, err := io.WriteString(n.input, "{ "+line+"; } 2>&1; printf '\\0'\n")
	require.NoError(t, err)
	out, err := n.output.ReadString(0)
	require.NoError(t, err)
	return strings.TrimRight(out, "\n\x00")
}
