package docker

import (
	"io"
	"os"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

// Commands and ports in containers, also in images without a shell.
func TestInsideContainers(t *testing.T) {
	c := e2e.NewLocal(t)
	ref := suiteImage(c)
	c.Start()
	c.Orch("run", c.Write("s.star", `stack("s", services = [service("a", image = "`+ref+`", pull = "never",
    entrypoint = ["/prog"], command = ["listen=127.0.0.1:8000", "wait"], stop_grace = "1s",
    update = rollout(monitor = "0s"))])`))
	cat := e2e.TalkTo(t, c.Command("exec", "-i", "s/a", "/prog", "copy", "exit=7"))
	cat.Echoes("hello")
	e2e.Must(t, cat.In.Close())
	if err := cat.Cmd.Wait(); cat.Cmd.ProcessState.ExitCode() != 7 {
		t.Errorf("it ended with %v; %s", err, &cat.Problems)
	}
	for _, args := range [][]string{{"exec", "s/a"}, {"exec", "s/a", "nothing"}} {
		cmd := c.Command(args...)
		out, _ := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != 127 || !strings.Contains(string(out), "the image has no ") {
			t.Errorf("orch %q: exit code %d\n%s", args, cmd.ProcessState.ExitCode(), out)
		}
	}
	if os.Geteuid() != 0 {
		return // only root can enter the network namespace of a container
	}
	address, stop := c.Forward("s/a", "0:8000")
	if _, err := io.ReadAll(e2e.Dial(t, address)); err != nil {
		t.Errorf("a port on 127.0.0.1 of a container: %v", err)
	}
	stop()
}
