package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
	"orch/cmd/internal/version"
)

// futureOrch returns the path of a copy of orch whose major version is 9.
func futureOrch(t *testing.T) string {
	binary, err := os.ReadFile(e2e.Orch())
	require.NoError(t, err)
	_, minor, _ := strings.Cut(version.Release, ".")
	mark := func(release string) []byte { return fmt.Appendf(nil, "orch release%c%s%[1]c", 0, release) }
	path := filepath.Join(t.TempDir(), "orch")
	binary = bytes.Replace(binary, mark(version.Release), mark("9."+minor), 1)
	require.NoError(t, os.WriteFile(path+".data", binary, 0o644))
	e2e.CopyProgram(t, path+".data", path)
	return path
}

// Both the command and the engine refuse a playbook that needs a newer orch, but its stored releases keep working.
func TestPlaybookNeedsNewerOrch(t *testing.T) {
	c := e2e.NewLocal(t)
	var info struct{ Version, Release string }
	require.NoError(t, json.Unmarshal([]byte(c.Orch("version", "-o", "json")), &info))
	require.Equal(t, version.Release, info.Release)
	require.Equal(t, "orch "+info.Version+"\n", c.Orch("version"))

	newer := futureOrch(t)
	future := func(args ...string) *e2e.Cmd {
		cmd := c.Command(args...)
		cmd.Path, cmd.Args[0] = newer, newer
		return cmd
	}
	c.Write("orch.mod.star", `module("shop", orch = "9.0")`)
	playbook := c.Write("shop.star", `v = param("v", default = "1", doc = "version")
stack("shop", services = [service("web", command = ["sleep", "999" + v], update = rollout(monitor = "0s"))])`)
	for _, v := range []string{"v=1", "v=2"} {
		out, err := future("run", "-d", playbook, "--set", v).CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	c.Orch("down")
	c.Start()

	refusal := "shop needs orch 9.0 or newer, and this is orch " + version.Release + ": upgrade orch"
	for want, cmd := range map[string]*e2e.Cmd{
		refusal:                              c.Command("run", "-d", playbook),
		"the cluster is too old: " + refusal: future("run", "-d", playbook),
	} {
		out, _ := cmd.CombinedOutput()
		require.Contains(t, string(out), want)
		require.Equal(t, 2, cmd.ProcessState.ExitCode(), "%s", out)
	}

	require.Contains(t, c.Orch("stack", "rollback", "shop"), "repeats release 1")
	c.Orch("service", "scale", "shop/web=2")
	c.Orch("service", "restart", "shop/web")
	require.Contains(t, c.Orch("service", "ls"), "2/2")
}
