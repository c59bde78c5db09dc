package sshexec

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"orch/internal/shellwords"
)

// Transport runs commands on a host, several at a time if need be.
type Transport interface {
	// Run runs a command in the user's login shell and returns its exit code.
	// An error means that it could not run, or that the connection broke.
	Run(ctx context.Context, command string, stdin io.Reader, stdout, stderr io.Writer) (exit int, err error)
	// HostKey returns the fingerprint of the host's key, SHA256:…, or "" if it
	// is unknown.
	HostKey() string
	Close() error
}

// Shell runs scripts on a host as root. With nothing but a Transport it takes
// the user who logged in for root; Root finds out.
type Shell struct {
	Transport
	sudo      string // the command that runs another one as root; empty: the user is root
	password  string // for sudo's standard input; empty: sudo asks for none
	noTimeout bool
}

// WithoutTimeout returns a Shell whose Output waits for as long as the host is alive, for a script that limits its own
// waits.
func (s Shell) WithoutTimeout() *Shell {
	s.noTimeout = true
	return &s
}

// environment has the folders of programs, whatever a login's profile sets.
const environment = "PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin; LC_ALL=C; " +
	"export PATH LC_ALL\n"

// Output runs a POSIX script as root, with args as $1 and on, and returns its
// standard output. An exit code other than 0 is an error with the last line
// that the script printed. So is a script that is silent for scriptTimeout.
func (s *Shell) Output(ctx context.Context, script string, stdin io.Reader, args ...string) (string, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	activity := io.Discard
	if !s.noTimeout {
		timer := time.AfterFunc(scriptTimeout, func() { cancel(errSilent) })
		defer timer.Stop()
		activity = notifier(func() { timer.Reset(scriptTimeout) })
	}
	if stdin != nil {
		stdin = io.TeeReader(stdin, activity)
	}
	var out, stderr bytes.Buffer
	exit, err := s.run(ctx, script, stdin, io.MultiWriter(&out, activity), io.MultiWriter(&stderr, activity), args)
	switch errs := stderr.String(); {
	case err != nil:
		return "", cmp.Or(context.Cause(ctx), err)
	case exit != 0:
		if strings.TrimSpace(errs) == "" {
			errs = out.String()
		}
		return out.String(), &exitError{exit, errs}
	}
	return out.String(), nil
}

// exitError is the failure of a command that ran.
type exitError struct {
	code int
	text string // what it printed
}

// Stderr returns all that a script printed about its failure, if err comes from Output. The error has only one line.
func Stderr(err error) string {
	if exit, ok := errors.AsType[*exitError](err); ok {
		return exit.text
	}
	return ""
}

func (e *exitError) Error() string {
	if line := lastLine(e.text); line != "" {
		return line
	}
	return fmt.Sprintf("it ended with exit code %d and no output", e.code)
}

// RunScript is Output for callers that stream standard output or need the exit
// code. It also returns what the script wrote to standard error, and has no timeout.
func (s *Shell) RunScript(
	ctx context.Context, script string, stdin io.Reader, stdout io.Writer, args ...string,
) (exit int, stderr string, err error) {
	var errs bytes.Buffer
	exit, err = s.run(ctx, script, stdin, stdout, &errs, args)
	return exit, errs.String(), err
}

func (s *Shell) run(
	ctx context.Context, script string, stdin io.Reader, stdout, stderr io.Writer, args []string,
) (exit int, err error) {
	script = fmt.Sprintf("echo %s; echo %[1]s >&2; set -- %s\n", Mark, shellwords.Join(args)) + environment + script
	if s.password != "" {
		// sudo may or may not read the password from standard input. The script skips all input up to the Mark, so
		// that it never takes the password for its own data.
		script = fmt.Sprintf("while IFS= read -r line && [ \"$line\" != %s ]; do :; done\n", Mark) + script
		first := strings.NewReader(s.password + "\n" + Mark + "\n")
		if stdin == nil {
			stdin = first
		} else {
			stdin = io.MultiReader(first, stdin)
		}
	}
	out, errs := &afterMark{to: stdout}, &afterMark{to: stderr}
	// With exec, the login shell prints nothing at its exit.
	exit, err = s.Run(ctx, "exec "+s.sudo+" "+inAnyShell(script), stdin, out, errs)
	if err != nil || out.isPast {
		return exit, err
	}
	// The script hasn't started, and what was printed instead says why.
	_, err = fmt.Fprintf(stderr, "%s\n%s", out.before, errs.before)
	if exit == 0 {
		err = fmt.Errorf("the login ended without running the command%s", because(string(out.before)))
	}
	return exit, err
}

// lastLine returns the last line of a program's output.
func lastLine(text string) string {
	text = strings.TrimSpace(text)
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// because returns the last line of a program's output as the end of an error,
// ": " before it, or "".
func because(output string) string {
	if line := lastLine(output); line != "" {
		return ": " + line
	}
	return ""
}
