package main

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/internal/child"
)

func TestMain(m *testing.M) {
	child.Dispatch(children())
	os.Exit(m.Run())
}

// Other versions of orch start and find children by these names, and operators see them in ps.
func TestChildrenKeepTheirNames(t *testing.T) {
	require.ElementsMatch(t, []child.Kind{
		"orch-shim", "orch-proxy", "orch-mesh", "orch-freezer", "orch-copier", "orch-snapshot", "orch-cp",
		"orch-eval-child", "orch-check-child", "orch-strategy-child", "orch-session-child", "orch-bounded-child",
	}, slices.Collect(maps.Keys(children())))
}

// linuxOnly lists packages that the program for macOS may not link, with those below them.
var linuxOnly = []string{
	"orch/agent", "orch/cmd/internal/daemon", "orch/engine/store", "orch/engine/dispatch",
	"github.com/hashicorp/raft", "github.com/docker/docker", "github.com/vishvananda", "golang.zx2c4.com",
}

// bothEnds lists the exceptions: commands use the other end of these protocols. The node's end is in files for Linux.
var bothEnds = []string{"orch/agent/tunnel/taskcopy", "orch/agent/tunnel"}

func TestLayoutOnMacOS(t *testing.T) {
	list := exec.Command("go", "list", "-deps", ".")
	list.Env, list.Stderr = append(os.Environ(), "GOOS=darwin", "GOARCH=arm64"), os.Stderr
	out, err := list.Output()
	require.NoError(t, err)
	linked := strings.Fields(string(out))
	require.Subset(t, linked, bothEnds)
	for _, pkg := range linked {
		isBelow := func(top string) bool { return strings.HasPrefix(pkg+"/", top+"/") }
		if pkg == "orch/engine" || slices.ContainsFunc(linuxOnly, isBelow) && !slices.Contains(bothEnds, pkg) {
			t.Errorf("the program for macOS links %s: use it through cmd/internal/local/node_linux.go", pkg)
		}
	}
}

// asOnMacOS makes commands act as on a Mac without contexts, and returns the data folder, which doesn't exist.
func asOnMacOS(t *testing.T) string {
	home := filepath.Join(t.TempDir(), "home")
	t.Setenv("ORCH_HOME", home)
	t.Setenv("ORCH_CONFIG", t.TempDir())
	t.Setenv("ORCH_CONTEXT", "")
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	own := clients.OS
	clients.OS = "darwin"
	t.Cleanup(func() { clients.OS = own })
	return home
}

func executeLine(t *testing.T, line string) (string, error) {
	args := strings.Fields(line)
	var out bytes.Buffer
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(&out)
	root.SetArgs(args)
	err := root.ExecuteContext(t.Context())
	return out.String(), err
}

func TestCommandsOfANodeNeedLinux(t *testing.T) {
	home := asOnMacOS(t)
	var marked []string
	var visit func(*cobra.Command)
	visit = func(c *cobra.Command) {
		if strings.Contains(c.Long, "needs Linux") && !c.HasSubCommands() {
			marked = append(marked, strings.TrimPrefix(c.CommandPath(), "orch "))
		}
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(newRoot())
	require.ElementsMatch(t, []string{
		"down", "join", "engine", "agent", "cluster init", "cluster leave", "cluster restore", "cluster recover",
		"cluster advertise", "cluster reconnect", "cluster unlock", "host prepare", "host init", "host install",
		"host status", "host leave", "host operator", "host stdio",
		"host restore",
	}, marked)
	for _, line := range marked {
		_, err := executeLine(t, line)
		require.ErrorContains(t, err, "`orch "+line+"` needs Linux")
		require.ErrorContains(t, err, "orch bootstrap")
		require.ErrorContains(t, err, "orch context")
	}
	help, err := executeLine(t, "cluster --help")
	require.NoError(t, err)
	require.Contains(t, help, "\n  init ")
	require.NoDirExists(t, home)
}

func TestWithoutAContextOnMacOS(t *testing.T) {
	home := asOnMacOS(t)
	playbook := filepath.Join(t.TempDir(), "web.star")
	require.NoError(t, os.WriteFile(playbook, []byte(`stack("web", services = [service("a", image = "a:1")])`), 0o600))
	for _, line := range []string{"run " + playbook, "run -d " + playbook, "run-once a:1", "ps", "cluster info"} {
		out, err := executeLine(t, line)
		require.ErrorIs(t, err, clients.ErrNeedsLinux, line)
		require.Empty(t, out, line)
	}
	out, err := executeLine(t, "plan "+playbook)
	require.Contains(t, out, "everything is new", err)
	require.NoDirExists(t, home)
}
