package cli

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"orch/cmd/e2e"
	"orch/internal/testneed"
)

// orch top on a terminal of 80 by 24 characters.
func TestTopInTmux(t *testing.T) {
	testneed.Programs(t, "tmux")
	c := e2e.NewLocal(t)
	c.Orch("run", "-d", c.Write("s.star", `stack("s", services = [service(name, command = ["sleep", "987345"],
    update = rollout(monitor = "0s")) for name in ["app%d" % i for i in range(10)] + ["zebra"]])`))
	tmux := func(args ...string) string {
		cmd := exec.Command("tmux", append([]string{"-u", "-S", filepath.Join(c.Home, "tmux")}, args...)...)
		cmd.Env = c.Command().Env
		out, err := e2e.Logged(t, cmd).CombinedOutput()
		if err != nil {
			t.Errorf("tmux %s: %v\n%s", args[0], err, out)
		}
		return string(out)
	}
	shows := func(text, without string) {
		t.Helper()
		screen := ""
		if !e2e.Becomes(e2e.Awaited, func() bool {
			screen = tmux("capture-pane", "-p")
			return strings.Contains(screen, text) && !strings.Contains(screen, without)
		}) {
			t.Fatalf("want %q without %q:\n%s", text, without, screen)
		}
		t.Log("\n" + screen)
	}
	tmux("new-session", "-d", "-x", "80", "-y", "24", "sh", "-c", `"$0" top; echo exit $?; cat`, c.Command().Path)
	defer tmux("kill-server")
	shows("by cpu", "Measuring")
	tmux("send-keys", "n")
	shows("by name", "zebra")
	tmux("send-keys", "PageDown")
	shows("s/zebra.1#1", "DISK")
	tmux("send-keys", "/zeq", "BSpace", "Enter")
	shows("s/zebra.1#1", "app")
	tmux("send-keys", "q")
	shows("exit 0", "zebra")
}
