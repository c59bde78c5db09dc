package e2e

import (
	"bufio"
	"io"
	"net"
	"os"
	"strings"
	"testing"
)

// Forward starts `orch port-forward` for one port. It returns the address on this machine and what stops the command.
func (c *Local) Forward(args ...string) (address string, stop func()) {
	c.Helper()
	cmd := c.Command(append([]string{"port-forward"}, args...)...)
	stderr, err := cmd.StderrPipe()
	Must(c.T, err)
	Must(c.T, cmd.Start())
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
		Must(c.T, cmd.Process.Signal(os.Interrupt))
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 130 && err != nil {
			c.Errorf("orch port-forward ended with %v", err)
		}
	}
}

// Dial opens a TCP connection, which must succeed.
func Dial(t *testing.T, address string) *net.TCPConn {
	t.Helper()
	conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", address)
	Must(t, err)
	return conn.(*net.TCPConn)
}
