package e2e

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"
	"testing"

	"orch/cmd/internal/testhosts"
	"orch/internal/shellwords"
)

// Cmd is an exec.Cmd that writes its command line, its output and its exit status to a test's log. So whichever
// expectation fails, the log shows what it was about. Output that goes to an *os.File is left to the caller.
type Cmd struct {
	*exec.Cmd
	host    string // where it runs, if there are several
	hidden  int    // how many of Args only lead to that host
	log     *commandLog
	printed excerpt
}

// Logged returns a command that hasn't started as a Cmd.
func Logged(t testing.TB, cmd *exec.Cmd) *Cmd { return LoggedAt(t, "", cmd) }

// LoggedAt is like Logged, and names the host that the command stands for.
func LoggedAt(t testing.TB, host string, cmd *exec.Cmd) *Cmd {
	return &Cmd{Cmd: cmd, host: host, log: logOf(t)}
}

// Command returns a command on this machine that is killed when the test ends.
func Command(t testing.TB, name string, args ...string) *Cmd {
	return Logged(t, exec.CommandContext(t.Context(), name, args...))
}

// On returns a command on a test host that is killed when the test ends.
func On(t testing.TB, h *testhosts.Host, name string, args ...string) *Cmd {
	return OnFor(t.Context(), t, h, name, args...)
}

// OnFor is like On, with a context of its own.
func OnFor(ctx context.Context, t testing.TB, h *testhosts.Host, name string, args ...string) *Cmd {
	c := LoggedAt(t, h.Name, h.Command(ctx, name, args...))
	c.hidden = len(c.Args) - len(args) - 1
	return c
}

// Start starts the command. If nobody waits for it, it is logged when the test ends.
func (c *Cmd) Start() error {
	if c.Stdout == c.Stderr { // exec keeps their order only if they stay the same writer
		c.Stdout = c.tee(c.Stdout)
		c.Stderr = c.Stdout
	} else {
		c.Stdout, c.Stderr = c.tee(c.Stdout), c.tee(c.Stderr)
	}
	c.log.started(c)
	err := c.Cmd.Start()
	if err != nil {
		c.log.ended(c, err)
	}
	return err
}

func (c *Cmd) tee(w io.Writer) io.Writer {
	if _, isFile := w.(*os.File); isFile {
		return w
	}
	return io.MultiWriter(&c.printed, cmp.Or(w, io.Discard))
}

// Wait waits for the command, and logs it.
func (c *Cmd) Wait() error {
	err := c.Cmd.Wait()
	c.log.ended(c, err)
	return err
}

// Run starts the command and waits for it.
func (c *Cmd) Run() error {
	if err := c.Start(); err != nil {
		return err
	}
	return c.Wait()
}

// Output runs the command and returns its standard output.
func (c *Cmd) Output() ([]byte, error) {
	var out bytes.Buffer
	c.Stdout = &out
	err := c.Run()
	return out.Bytes(), err
}

// CombinedOutput runs the command and returns its standard output and standard error.
func (c *Cmd) CombinedOutput() ([]byte, error) {
	var out bytes.Buffer
	c.Stdout, c.Stderr = &out, &out
	err := c.Run()
	return out.Bytes(), err
}

// StdoutPipe returns a pipe from the standard output. What the test reads from it is logged.
func (c *Cmd) StdoutPipe() (io.ReadCloser, error) { return c.teePipe(c.Cmd.StdoutPipe()) }

// StderrPipe is like StdoutPipe, for the standard error.
func (c *Cmd) StderrPipe() (io.ReadCloser, error) { return c.teePipe(c.Cmd.StderrPipe()) }

func (c *Cmd) teePipe(pipe io.ReadCloser, err error) (io.ReadCloser, error) {
	return struct {
		io.Reader
		io.Closer
	}{io.TeeReader(pipe, &c.printed), pipe}, err
}

// transcript returns the command and its output as a terminal would show them.
func (c *Cmd) transcript(status string) string {
	line := c.host + "$"
	for _, arg := range c.Args[c.hidden:] {
		line += " " + shellwords.Quote(arg)
	}
	return line + "  # " + status + "\n" + c.printed.String()
}
