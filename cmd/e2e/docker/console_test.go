package docker

import (
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

func TestAConsoleInAContainer(t *testing.T) {
	c := e2e.NewLocal(t)
	ref := suiteImage(c)
	c.Start()
	c.Orch("run", c.Write("s.star", `stack("s", services = [service("a", image = "`+ref+`", pull = "never",
    entrypoint = ["/prog"], command = ["write=/data/file", "listen=:8000", "wait"], ports = [8000], read_only = True,
    mounts = [mount(volume("data"), "/data")], stop_grace = "1s", update = rollout(monitor = "0s"))])`))
	for _, test := range []struct {
		args, want string
		code       int
	}{
		{"s/a cat=/data/file exit=7", "kept\n", 7},
		{"s/a copy", "piped", 0},
		{"s/a write=/data/file", "read-only file system", 99},
		{"s/a dial=a:8000 out=reached", "reached", 0}, // the service's name doesn't lead to the console
		{"s/a", "the image has no sh", 127},
	} {
		cmd := c.Command(strings.Fields("console " + test.args)...)
		cmd.Stdin = strings.NewReader("piped")
		out, _ := cmd.CombinedOutput()
		require.Contains(t, string(out), test.want)
		require.Equal(t, test.code, cmd.ProcessState.ExitCode(), "%s", out)
	}

	deaf := c.Command("console", "s/a", "deaf", "out=ready", "wait")
	out, err := deaf.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, deaf.Start())
	_, err = out.Read(make([]byte, 1))
	require.NoError(t, err)
	require.NoError(t, deaf.Process.Signal(syscall.SIGTERM))
	isGone := func() bool { return !strings.Contains(c.Orch("ps"), "+console") }
	require.True(t, e2e.Becomes(e2e.Awaited, isGone), "a command that ignores SIGTERM is killed")
	require.Error(t, deaf.Wait())

	cmd := c.Command("console", "s/a", "size=100x30", "out=sized", "copy", "wait")
	p := e2e.SitAt(t, cmd)
	p.Sees("sized")
	p.Types("private\x10")
	p.Sees("private^P")
	containers := func() []string {
		out, err := e2e.Command(t, "docker", "ps", "-aq", "-f", "ancestor="+ref, "-f", "name=console").Output()
		require.NoError(t, err)
		return strings.Fields(string(out))
	}
	require.Len(t, containers(), 1)
	require.Error(t, e2e.Command(t, "docker", "logs", containers()[0]).Run())
	require.NoError(t, cmd.Process.Kill())
	require.Error(t, cmd.Wait())
	require.True(t, e2e.Becomes(e2e.Awaited, isGone))
	require.Empty(t, containers())
}
