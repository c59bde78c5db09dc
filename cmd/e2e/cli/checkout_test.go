package cli

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/cmd/e2e"
)

// On a terminal, a playbook from another folder only replaces a stack if the operator agrees.
func TestAnotherFolderAsksOnATerminal(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"shop", "blog"} {
		text := `stack("s", services = [service("` + name + `", command = ["sleep", "1000"], stop_grace = "1s",
    update = rollout(monitor = "0s"))])`
		require.NoError(t, os.Mkdir(filepath.Join(dir, name), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name, "s.star"), []byte(text), 0o600))
	}
	orch := func(args ...string) *e2e.Cmd {
		cmd := e2e.Command(t, e2e.Orch(), args...)
		cmd.Dir = dir
		cmd.Env = []string{"HOME=" + dir, "ORCH_HOME=" + dir, "PATH=" + os.Getenv("PATH"), e2e.NoDocker}
		return cmd
	}
	defer func() { _ = orch("down").Run() }()
	require.NoError(t, orch("deploy", "shop/s.star").Run())

	for _, c := range []struct{ answer, result string }{{"n", "Nothing was changed."}, {"y", "Stack s: release 2"}} {
		cmd := orch("deploy", "blog/s.star")
		p := e2e.SitAt(t, cmd)
		p.Sees("None of its services would stay (shop).")
		p.Sees("[y/N]")
		p.Types(c.answer + "\r")
		p.Sees(c.result)
		require.Equal(t, c.answer == "y", cmd.Wait() == nil)
	}
}
