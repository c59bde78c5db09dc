package cli

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"orch/cmd/e2e"
)

// rotating deploys the stacks a and b, which use the secret "token", and starts to rotate it to a value. It returns
// the command once the task of a has started with that value. A task is only ready once the file open-VALUE exists,
// and that of b fails with the value "bad".
func rotating(c *e2e.Local, value string) (*e2e.Cmd, *bytes.Buffer) {
	c.Start()
	c.Write("open-old", "")
	c.Orch("secret", "create", "token", c.Write("old.txt", "old"))
	for _, stack := range []string{"a", "b"} {
		c.Orch("run", c.Write(stack+".star", fmt.Sprintf(`
stack(%[1]q, services = [service("s", runtime = "process",
    env = {"TOKEN": secret("token", external = True), "DIR": %[2]q},
    command = ["sh", "-c", 'touch "$DIR/%[1]s-$TOKEN"; [ %[1]s-$TOKEN != b-bad ] && exec sleep 987341'],
    health = health.cmd(["sh", "-c", '[ -e "$DIR/open-$TOKEN" -a %[1]s-$TOKEN != b-bad ]'], interval = "100ms"),
    update = rollout(monitor = "0s"))])`, stack, c.Home)))
	}
	var out bytes.Buffer
	rotate := c.Command("secret", "rotate", "token", "--from", c.Write("new.txt", value))
	rotate.Stdout, rotate.Stderr = &out, &out
	e2e.Must(c.T, rotate.Start())
	c.Cleanup(func() { _ = rotate.Process.Kill() })
	c.Eventually("stack a gets the value", func() bool {
		_, err := os.Stat(filepath.Join(c.Home, "a-"+value))
		return err == nil
	})
	return rotate, &out
}

// bothUseTheCurrentValue waits for that without following the rotation.
func bothUseTheCurrentValue(c *e2e.Local) {
	c.Eventually("both stacks use the current value", func() bool {
		return regexp.MustCompile(`(?m) a/s, b/s$`).MatchString(c.Orch("secret", "ls"))
	})
}

func TestARotationOutlivesItsCommandAndItsLeader(t *testing.T) {
	c := e2e.NewLocal(t)
	rotate, _ := rotating(c, "new")
	e2e.Must(t, rotate.Process.Kill())
	_ = rotate.Wait()
	c.Kill()
	c.Start()
	c.Write("open-new", "")
	bothUseTheCurrentValue(c)
	e2e.Says(t, c.Orch("secret", "watch", "token"), "Secret token has its new value, version ")
	e2e.Says(t, c.Orch("stack", "releases", "b"), "rotate secret token")
	if n := strings.Count(c.Orch("audit"), "rotate secret token"); n != 2 {
		t.Errorf("the audit log has %d releases of the rotation, want 2", n)
	}
}

func TestARotationReturnsWithoutItsCommand(t *testing.T) {
	c := e2e.NewLocal(t)
	rotate, _ := rotating(c, "bad")
	e2e.Must(t, rotate.Process.Kill())
	_ = rotate.Wait()
	c.Write("open-bad", "")
	c.Eventually("stack a returns", func() bool {
		return strings.Count(c.Orch("stack", "releases", "a"), "rotate secret token") == 2
	})
	bothUseTheCurrentValue(c)
	watch := c.Command("secret", "watch", "token")
	out, _ := watch.CombinedOutput()
	e2e.Says(t, string(out), "Secret token is back to its previous value", "release 2 of stack b was rolled back")
	if code := watch.ProcessState.ExitCode(); code != 1 {
		t.Errorf("the exit code is %d, want 1", code)
	}
}

func TestAnInterruptedRotationCanBeFollowedAgain(t *testing.T) {
	c := e2e.NewLocal(t)
	const continues = "rotation of secret token continues in the cluster; `orch secret watch token` follows it"
	rotate, out := rotating(c, "new")
	// The same value joins the rotation. By its end, the first command has long had the response to its own start.
	late, err := c.Command("secret", "rotate", "token", "--from", "new.txt", "--timeout", "500ms").CombinedOutput()
	if err == nil {
		t.Error("it succeeded, although stack a isn't ready")
	}
	e2e.Says(t, string(late), continues)
	e2e.Must(t, rotate.Process.Signal(os.Interrupt))
	_ = rotate.Wait()
	e2e.Says(t, out.String(), "orch: stopped waiting: the "+continues)
	if code := rotate.ProcessState.ExitCode(); code != 1 {
		t.Errorf("the exit code is %d, want 1", code)
	}
	c.Write("open-new", "")
	e2e.Says(t, c.Orch("secret", "watch", "token"), "Secret token has its new value, version ")
	bothUseTheCurrentValue(c)
}
