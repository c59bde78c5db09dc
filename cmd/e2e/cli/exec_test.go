package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"orch/cmd/e2e"

	"github.com/creack/pty"
)

// A shell in a task behaves like one on this machine, and leaves the terminal as it was.
func TestAShellInATask(t *testing.T) {
	dir := t.TempDir()
	playbook := filepath.Join(dir, "s.star")
	const text = `stack("s", services = [service("a", command = ["sleep", "1000"], runtime = "process",
    stop_grace = "1s", update = rollout(monitor = "0s"))])`
	if err := os.WriteFile(playbook, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	orch := func(args ...string) *e2e.Cmd {
		cmd := e2e.Command(t, e2e.Orch(), args...)
		cmd.Env = []string{
			"HOME=" + dir, "ORCH_HOME=" + dir, "PATH=" + os.Getenv("PATH"), "TERM=xterm-kitty", "PS1=$ ", e2e.NoDocker,
		}
		return cmd
	}
	defer func() { _ = orch("down").Run() }()
	if out, err := orch("run", "-d", playbook).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	cmd := orch("exec", "-it", "s/a", "sh")
	p := e2e.SitAt(t, cmd)
	p.Sees("orch: in s/a.1#1 on node ")
	p.Types("stty size; echo $TERM\r")
	p.Sees("30 100")
	p.Sees("xterm-256color")
	if !p.IsRaw() {
		t.Error("the terminal handles keys itself")
	}
	// The command has the terminal once it prints. The prompt may come between the echo of the keys and the output, so
	// the output is told apart by its text, and not by the start of its line.
	p.Types("sh -c 'echo up $((6*7)); exec sleep 1000'\r")
	p.Sees("up 42")
	p.Types("\x03")
	p.Types("echo code $?\r")
	p.Sees("code 130")
	if err := pty.Setsize(p.Terminal, &pty.Winsize{Cols: 90, Rows: 20}); err != nil {
		t.Fatal(err)
	}
	p.Types("until stty size | grep 20.90; do sleep 0.1; done\r")
	p.Sees("20 90")
	p.Types("(exit 3)\r\x04") // Ctrl-D
	var exit *exec.ExitError
	if err := cmd.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 3 {
		t.Errorf("it ended with %v, want exit code 3", err)
	}

	p = e2e.SitAt(t, orch("exec", "s/a"))
	p.Types("echo $((6*7))\r")
	p.Sees("42")
	if err := orch("stack", "stop", "s").Run(); err != nil {
		t.Fatal(err)
	}
	p.Sees("orch: s/a.1#1 ended, and the command with it")
	if p.IsRaw() {
		t.Error("the terminal is left in raw mode")
	}

	// The terminal is restored also when nobody reads the output any more, and when orch gives up.
	if out, err := orch("run", "-d", playbook).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	cut := e2e.Command(t, "sh", "-c", `
"$0" exec -it s/a sh -c 'echo $((6*7)); yes' | head -n 1
stty -a | grep -o .icanon`, e2e.Orch())
	cut.Env = orch().Env
	p = e2e.SitAt(t, cut)
	p.Sees("42")
	p.Sees(" icanon")
	unread := orch("exec", "s/a", "sh", "-c", "trap '' TERM; yes")
	output, err := unread.StdoutPipe()
	e2e.Must(t, err)
	e2e.Must(t, unread.Start())
	_, err = output.Read(make([]byte, 1)) // it runs
	e2e.Must(t, err)
	given := make(chan error, 1)
	go func() { given <- unread.Wait() }()
	again := time.NewTicker(50 * time.Millisecond)
	defer again.Stop()
	for ended := false; !ended; {
		select {
		case <-given:
			ended = true
		case <-again.C:
			_ = unread.Process.Signal(syscall.SIGTERM) // it may have ended
		}
	}
	if code := unread.ProcessState.ExitCode(); code != 130 {
		t.Errorf("a command whose output nobody reads: exit code %d", code)
	}

	// A signal to orch itself also restores the terminal.
	cmd = orch("exec", "s/a")
	p = e2e.SitAt(t, cmd)
	p.Types("echo $((6*7))\r")
	p.Sees("42")
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	p.Sees("orch: interrupted")
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 130 || p.IsRaw() {
		t.Errorf("it ended with %v, raw %v", err, p.IsRaw())
	}
}
