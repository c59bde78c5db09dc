package e2e

import (
	"bufio"
	"io"
	"strings"
	"testing"
)

// Talk is a program that answers lines with lines.
type Talk struct {
	*testing.T
	Cmd      *Cmd
	In       io.WriteCloser
	out      *bufio.Reader
	Problems strings.Builder
}

// TalkTo starts a program.
func TalkTo(t *testing.T, cmd *Cmd) *Talk {
	t.Helper()
	c := &Talk{T: t, Cmd: cmd}
	var err error
	c.In, err = cmd.StdinPipe()
	Must(t, err)
	out, err := cmd.StdoutPipe()
	Must(t, err)
	c.out, cmd.Stderr = bufio.NewReader(out), &c.Problems
	Must(t, cmd.Start())
	return c
}

// Echoes sends a line, which must come back.
func (c *Talk) Echoes(line string) {
	c.Helper()
	_, err := io.WriteString(c.In, line+"\n")
	Must(c.T, err)
	if got, err := c.out.ReadString('\n'); got != line+"\n" {
		c.Fatalf("sent %q, got %q, %v; %s", line, got, err, &c.Problems)
	}
}

// Ends waits until the program has ended with an error that contains these words.
func (c *Talk) Ends(words string) {
	c.Helper()
	if err := c.Cmd.Wait(); err == nil || !strings.Contains(c.Problems.String(), words) {
		c.Errorf("it ended with %v\n%swant %q", err, &c.Problems, words)
	}
}
