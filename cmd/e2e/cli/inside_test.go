package cli

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"

	"orch/cmd/e2e"
)

// forwards starts `orch port-forward` for one port. It returns the address on this machine and what stops the command.
func forwards(c *e2e.Local, args ...string) (address string, stop func()) {
	c.Helper()
	cmd := c.Command(append([]string{"port-forward"}, args...)...)
	stderr, err := cmd.StderrPipe()
	e2e.Must(c.T, err)
	e2e.Must(c.T, cmd.Start())
	c.Cleanup(func() { _ = cmd.Process.Kill() }) // if the test fails before it stops it
	lines := bufio.NewScanner(stderr)
	for lines.Scan() && address == "" {
		words := strings.Fields(lines.Text())
		if len(words) > 2 && words[1] == "Forwarding" {
			address = words[2]
			break
		}
	}
	go func() { _, _ = io.Copy(io.Discard, stderr) }() // ends with the command
	return address, func() {
		c.Helper()
		e2e.Must(c.T, cmd.Process.Signal(os.Interrupt))
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 130 && err != nil {
			c.Errorf("orch port-forward ended with %v", err)
		}
	}
}

func dialed(t *testing.T, address string) *net.TCPConn {
	t.Helper()
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", address)
	e2e.Must(t, err)
	return conn.(*net.TCPConn)
}

// A forwarded connection behaves like a direct one.
func TestPortForward(t *testing.T) {
	c := e2e.NewLocal(t)
	c.Start()
	c.Orch("run", c.Write("s.star", `stack("s", services = [service("a", runtime = "process",
    command = ["sleep", "1000"], stop_grace = "1s", update = rollout(monitor = "0s"))])`))
	l, err := net.Listen("tcp", "127.0.0.1:0") // processes share the host's network
	e2e.Must(t, err)
	defer l.Close()
	go func() { // ends with the listener
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				all, _ := io.ReadAll(conn)
				_, _ = conn.Write(all)
				conn.Close()
			}()
		}
	}()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	address, stop := forwards(c, "s/a", "0:"+port)
	all := strings.Repeat("0123456789abcdef", 500_000)
	conn := dialed(t, address)
	_, err = io.WriteString(conn, all)
	e2e.Must(t, err)
	e2e.Must(t, conn.CloseWrite())
	if got, err := io.ReadAll(conn); err != nil || string(got) != all {
		t.Errorf("got %d bytes of %d, %v", len(got), len(all), err)
	}
	l.Close()
	refused, err := net.Dial("tcp", address)
	if err == nil { // else it was reset even earlier
		_, err = io.ReadAll(refused)
		refused.Close()
	}
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a port that refuses connections: %v", err)
	}
	stop()
}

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
	address, stop := forwards(c, "s/a", "0:8000")
	if _, err := io.ReadAll(dialed(t, address)); err != nil {
		t.Errorf("a port on 127.0.0.1 of a container: %v", err)
	}
	stop()
}
