package cli

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"orch/cmd/e2e"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"
)

// person types on a terminal and reads it.
type person struct {
	*testing.T
	terminal *os.File

	mu     sync.Mutex
	screen bytes.Buffer
	read   int // up to where sees has found its texts
}

// sits starts a program in a terminal of 100 by 30 characters.
func sits(t *testing.T, cmd *e2e.Cmd) *person {
	t.Helper()
	terminal, err := pty.StartWithSize(cmd.Cmd, &pty.Winsize{Cols: 100, Rows: 30})
	if err != nil {
		t.Fatal(err)
	}
	p := &person{T: t, terminal: terminal}
	go func() { _, _ = io.Copy(p, terminal) }() // ends when the terminal is closed
	t.Cleanup(func() {
		terminal.Close()
		p.mu.Lock()
		defer p.mu.Unlock()
		t.Logf("the terminal of %s shows:\n%s", cmd, &p.screen)
	})
	return p
}

func (p *person) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.screen.Write(b)
}

func (p *person) types(keys string) {
	p.Helper()
	if _, err := io.WriteString(p.terminal, keys); err != nil {
		p.Fatal(err)
	}
}

// sees waits until a text appears after those seen before.
func (p *person) sees(text string) {
	p.Helper()
	deadline := time.After(e2e.Awaited)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		p.mu.Lock()
		i := strings.Index(p.screen.String()[p.read:], text)
		if i >= 0 {
			p.read += i + len(text)
		}
		p.mu.Unlock()
		if i >= 0 {
			return
		}
		select {
		case <-tick.C:
		case <-deadline:
			p.Fatalf("%q never appeared", text)
		}
	}
}

// raw reports whether the terminal passes keys on without handling them.
func (p *person) raw() bool {
	p.Helper()
	mode, err := unix.IoctlGetTermios(int(p.terminal.Fd()), unix.TCGETS)
	if err != nil {
		p.Fatal(err)
	}
	return mode.Lflag&unix.ICANON == 0
}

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
	p := sits(t, cmd)
	p.sees("orch: in s/a.1#1 on node ")
	p.types("stty size; echo $TERM\r")
	p.sees("30 100")
	p.sees("xterm-256color")
	if !p.raw() {
		t.Error("the terminal handles keys itself")
	}
	// The command has the terminal once it prints. The prompt may come between the echo of the keys and the output, so
	// the output is told apart by its text, and not by the start of its line.
	p.types("sh -c 'echo up $((6*7)); exec sleep 1000'\r")
	p.sees("up 42")
	p.types("\x03")
	p.types("echo code $?\r")
	p.sees("code 130")
	if err := pty.Setsize(p.terminal, &pty.Winsize{Cols: 90, Rows: 20}); err != nil {
		t.Fatal(err)
	}
	p.types("until stty size | grep 20.90; do sleep 0.01; done\r")
	p.sees("20 90")
	p.types("(exit 3)\r\x04") // Ctrl-D
	var exit *exec.ExitError
	if err := cmd.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 3 {
		t.Errorf("it ended with %v, want exit code 3", err)
	}

	p = sits(t, orch("exec", "s/a"))
	p.types("echo $((6*7))\r")
	p.sees("42")
	if err := orch("stack", "stop", "s").Run(); err != nil {
		t.Fatal(err)
	}
	p.sees("orch: s/a.1#1 ended, and the command with it")
	if p.raw() {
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
	p = sits(t, cut)
	p.sees("42")
	p.sees(" icanon")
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
	p = sits(t, cmd)
	p.types("echo $((6*7))\r")
	p.sees("42")
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	p.sees("orch: interrupted")
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 130 || p.raw() {
		t.Errorf("it ended with %v, raw %v", err, p.raw())
	}
}
