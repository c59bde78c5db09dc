package docker

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"

	"orch/agent/task"
)

// wholeScript runs a command, ends its output with the mark $0$1, and only exits at the end of its own input. The mark
// is passed as two arguments, so that it doesn't appear in the output of a command that lists processes.
const wholeScript = `end=$0$1; shift; (exec "$@") </dev/null; code=$?; printf %s "$end"; read -r end; exit $code`

// execWhole is Exec for a command whose output must be complete. Docker can't tell: it drops what it hasn't read 2 s
// after a command's end, and a broken connection looks like the end of the output. So a shell marks that end, and stays
// until the mark has arrived.
func (r *Runtime) execWhole(ctx context.Context, id string, c *task.Command) (int, error) {
	first, second := rand.Text(), rand.Text()
	in, release := io.Pipe()
	defer in.Close()
	out := &markedOutput{to: c.Stdout, mark: []byte(first + second), arrived: release}
	shell := *c
	shell.Argv = append([]string{"sh", "-c", wholeScript, first, second}, c.Argv...)
	shell.Stdin = in
	shell.Stdout = out
	shell.Whole = false
	code, err := r.Exec(ctx, id, &shell)
	switch {
	case err != nil && code == task.NotFound:
		return code, fmt.Errorf("%w, which orch needs to make sure that it gets all the output of %q", err, c.Argv[0])
	case err == nil && code == 0 && !out.ended:
		return -1, fmt.Errorf("cannot run %q in task %q: %w", c.Argv[0], id, task.ErrCutShort)
	}
	return code, err
}

// markedOutput passes on what comes before a mark, and fails if anything follows it.
type markedOutput struct {
	to      io.Writer
	mark    []byte
	arrived io.Closer // is closed when the mark has arrived, which lets the shell exit
	held    []byte    // may be the start of the mark
	ended   bool
}

var errStillWritten = fmt.Errorf("%w: a background process is still writing it", task.ErrCutShort)

// Write implements io.Writer.
func (o *markedOutput) Write(p []byte) (int, error) {
	if o.ended && len(p) > 0 {
		return 0, errStillWritten
	}
	o.held = append(o.held, p...)
	n := bytes.Index(o.held, o.mark)
	switch {
	case n < 0: // the mark may be split between two writes, so the last bytes are held back
		n = max(0, len(o.held)-len(o.mark))
	case n+len(o.mark) < len(o.held):
		return 0, errStillWritten
	default:
		o.ended = true
		defer o.arrived.Close()
	}
	if _, err := o.to.Write(o.held[:n]); err != nil {
		return 0, err
	}
	o.held = append(o.held[:0], o.held[n:]...)
	return len(p), nil
}
