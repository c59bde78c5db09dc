package process

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/creack/pty"
	"golang.org/x/sys/unix"

	"orch/agent/task"
)

// lingerTimeout is how long the output of a command that has ended may pause: one of its background processes may keep
// it open.
const lingerTimeout = time.Second

// streams connects the standard streams of a command, which are files, with those of a task.Command.
type streams struct {
	in, out, err *os.File // the command's ends; in is nil for /dev/null
	input        *os.File // our end of in
	outputs      []*output
	terminal     bool

	copies  sync.WaitGroup // of outputs
	others  sync.WaitGroup // of the input and of signals
	stopped chan struct{}
	stdin   io.Closer
}

// openStreams opens a terminal, which belongs to the user uid, or pipes.
func openStreams(c *task.Command, uid int) (s *streams, err error) {
	s = &streams{terminal: c.Terminal != nil, stopped: make(chan struct{})}
	if s.terminal {
		err = s.openTerminal(*c.Terminal, uid)
	} else {
		err = s.openPipes(c)
	}
	if err != nil {
		s.abandon()
	}
	return s, err
}

func (s *streams) openTerminal(size task.Size, uid int) error {
	agentEnd, commandEnd, err := pty.Open()
	if err != nil {
		return err
	}
	s.in = commandEnd
	s.out = commandEnd
	s.err = commandEnd
	s.input = agentEnd
	s.outputs = []*output{{f: agentEnd}}
	if err := setSize(agentEnd, size); err != nil {
		return err
	}
	if os.Geteuid() != 0 {
		return nil // the command runs as the agent's user, who owns the terminal
	}
	return commandEnd.Chown(uid, -1)
}

func (s *streams) openPipes(c *task.Command) (err error) {
	if c.Stdin != nil {
		s.in, s.input, err = os.Pipe()
		if err != nil {
			return err
		}
	}
	s.out, err = s.addOutput()
	if err != nil {
		return err
	}
	if c.Stderr == c.Stdout { // one pipe keeps the order of the output, and avoids concurrent writes
		s.err = s.out
		return nil
	}
	s.err, err = s.addOutput()
	return err
}

// addOutput opens a pipe for an output, and returns the command's end.
func (s *streams) addOutput() (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	s.outputs = append(s.outputs, &output{f: r})
	return w, nil
}

// setSize changes the size of a terminal, which may be closed meanwhile.
func setSize(terminal *os.File, size task.Size) error {
	size = size.OrDefault()
	raw, err := terminal.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) {
		failed = unix.IoctlSetWinsize(int(fd), unix.TIOCSWINSZ, &unix.Winsize{Col: size.Columns, Row: size.Rows})
	})
	return errors.Join(err, failed)
}

// abandon closes all files if the command did not start.
func (s *streams) abandon() {
	s.closeCommandEnds()
	if s.input != nil {
		s.input.Close()
	}
	for _, o := range s.outputs {
		o.f.Close()
	}
}

// closeCommandEnds closes the command's ends, which it has inherited.
func (s *streams) closeCommandEnds() {
	for _, f := range []*os.File{s.in, s.out, s.err} {
		if f != nil {
			f.Close() // some are the same
		}
	}
}

// copy starts to copy between the command and c, and passes signals to kill.
func (s *streams) copy(c *task.Command, kill func(task.Signal)) {
	s.closeCommandEnds()
	for i, o := range s.outputs {
		to := c.Stdout
		if i > 0 {
			to = c.Stderr
		}
		s.copies.Go(func() {
			_, o.failure = io.Copy(to, o) // if its reader is gone, the command gets a SIGPIPE
			if !s.terminal {
				o.f.Close()
			}
		})
	}
	if c.Stdin != nil {
		s.stdin = c.Stdin
		s.others.Go(func() {
			_, _ = io.Copy(s.input, c.Stdin) // fails if the command doesn't read all of it
			if s.terminal {
				const ctrlD = 4 // ends the input; closing the terminal would end the output, too
				_, _ = s.input.Write([]byte{ctrlD})
			} else {
				s.input.Close()
			}
		})
	}
	s.others.Go(func() {
		for {
			select {
			case size := <-c.Sizes:
				if s.terminal {
					_ = setSize(s.input, size) // fails only once the command has ended
				}
			case sig := <-c.Signals:
				kill(sig)
			case <-s.stopped:
				return
			}
		}
	})
}

// end returns once all output of the command, which has ended, is copied, or ctx has ended. It is called once.
func (s *streams) end(ctx context.Context) {
	for _, o := range s.outputs {
		o.end(lingerTimeout)
	}
	stop := context.AfterFunc(ctx, func() {
		for _, o := range s.outputs {
			o.cancel()
		}
	})
	s.copies.Wait()
	stop()
	close(s.stopped)
	if s.stdin != nil {
		s.stdin.Close()
	}
	if s.input != nil {
		s.input.Close()
	}
	s.others.Wait()
}

// output reads what a command prints.
type output struct {
	f       *os.File
	ended   atomic.Bool
	cutoff  atomic.Pointer[time.Time] // when reading stops in any case; nil: the command wasn't canceled
	failure error                     // of its copy
	lingers bool                      // it was given up while a process had it open
}

// end is called once the command has ended. A read that is already waiting gives up after pause. Each later read gets
// lingerTimeout anew, so that a slow consumer doesn't lose what is still in the pipe.
func (o *output) end(pause time.Duration) {
	o.ended.Store(true)
	_ = o.f.SetReadDeadline(time.Now().Add(pause)) // fails if it was closed
}

// cancel stops waiting for output. What is still arriving is copied for lingerTimeout at most, because a background
// process may never stop writing.
func (o *output) cancel() {
	o.cutoff.Store(new(time.Now().Add(lingerTimeout)))
	o.end(0)
}

// Read implements io.Reader.
func (o *output) Read(p []byte) (int, error) {
	if cutoff := o.cutoff.Load(); cutoff != nil && time.Now().After(*cutoff) {
		o.lingers = true
		return 0, io.EOF
	}
	if o.ended.Load() {
		_ = o.f.SetReadDeadline(time.Now().Add(lingerTimeout))
	}
	n, err := o.f.Read(p)
	o.lingers = errors.Is(err, os.ErrDeadlineExceeded)
	if o.lingers || errors.Is(err, unix.EIO) { // EIO: no process has the terminal open
		err = io.EOF
	}
	return n, err
}
