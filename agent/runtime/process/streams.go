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

// lingering is how long the output of a command that has ended may pause: one of its background processes may keep it
// open.
const lingering = time.Second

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
	defer func() {
		if err != nil {
			s.abandon()
		}
	}()
	if s.terminal {
		main, side, err := pty.Open()
		if err != nil {
			return s, err
		}
		s.in, s.out, s.err, s.input, s.outputs = side, side, side, main, []*output{{f: main}}
		if err := setSize(main, *c.Terminal); err != nil {
			return s, err
		}
		if os.Geteuid() != 0 {
			return s, nil
		}
		return s, side.Chown(uid, -1)
	}
	if c.Stdin != nil {
		if s.in, s.input, err = os.Pipe(); err != nil {
			return s, err
		}
	}
	pipe := func() (*os.File, error) {
		r, w, err := os.Pipe()
		if err == nil {
			s.outputs = append(s.outputs, &output{f: r})
		}
		return w, err
	}
	if s.out, err = pipe(); err != nil {
		return s, err
	}
	if s.err = s.out; c.Stderr != c.Stdout {
		s.err, err = pipe()
	}
	return s, err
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
	s.closeChilds()
	if s.input != nil {
		s.input.Close()
	}
	for _, o := range s.outputs {
		o.f.Close()
	}
}

// closeChilds closes the command's ends, which it has inherited.
func (s *streams) closeChilds() {
	for _, f := range []*os.File{s.in, s.out, s.err} {
		if f != nil {
			f.Close() // some are the same
		}
	}
}

// copy starts to copy between the command and c, and passes signals to kill.
func (s *streams) copy(c *task.Command, kill func(task.Signal)) {
	s.closeChilds()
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
				_, _ = s.input.Write([]byte{4}) // end of input, as typed on a terminal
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
		o.end(lingering)
	}
	stop := context.AfterFunc(ctx, func() {
		for _, o := range s.outputs {
			o.end(0)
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
	failure error // of its copy
	lingers bool  // it was given up while a process had it open
}

// end limits the pause until more output once the command has ended. A slow reader of the output still gets all of it.
func (o *output) end(pause time.Duration) {
	o.ended.Store(true)
	_ = o.f.SetReadDeadline(time.Now().Add(pause)) // fails if it was closed
}

// Read implements io.Reader.
func (o *output) Read(p []byte) (int, error) {
	if o.ended.Load() {
		_ = o.f.SetReadDeadline(time.Now().Add(lingering))
	}
	n, err := o.f.Read(p)
	o.lingers = errors.Is(err, os.ErrDeadlineExceeded)
	if o.lingers || errors.Is(err, unix.EIO) { // EIO: no process has the terminal open
		err = io.EOF
	}
	return n, err
}
