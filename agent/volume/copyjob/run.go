// Package copyjob runs a job of the copier in a child process of the agent. Killing that process is the one sure way to
// stop the job's writes, and it can have a low priority without slowing down the agent.
//
// The process reads its job from its standard input, and writes responses to its standard output, both in JSON.
package copyjob

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"

	"orch/agent/volume/copier"
	"orch/internal/child"
)

// Call describes a child process and its job.
type Call struct {
	Child  child.Kind
	Kind   string             // is the child's argument, which tells people what it does
	Job    any                // is passed to Main
	Stream io.ReadWriteCloser // if set, the process gets it from Stream; Run closes it
	// Ready, if set, is called once the process has started, and before it gets its job. An error ends the call.
	Ready    func() error
	Progress func(copier.Stats) // may be nil
}

// ErrTransient matches the errors that another attempt may not have.
var ErrTransient = errors.New("another attempt may succeed")

// ErrNoRoom matches the error of a job that has given up so as not to fill its disk.
var ErrNoRoom = errors.New("the disk has no room")

// failure is an error of a child process.
type failure struct {
	Text      string
	Transient bool
	NoRoom    bool
}

func (f *failure) Error() string { return f.Text }

func (f *failure) Is(target error) bool {
	return (f.Transient && target == ErrTransient) || (f.NoRoom && target == ErrNoRoom)
}

// response is what a child process tells its agent. The first one only says that it has started.
type response struct {
	Final   bool // otherwise it shows progress
	Stats   copier.Stats
	Failure *failure
}

// Run starts a child process, and returns once it has ended. The process is killed when ctx or the agent ends.
func Run(ctx context.Context, c Call) (copier.Stats, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	p := child.Command(ctx, c.Child, c.Kind)
	p.Cmd.SysProcAttr.Setpgid = true // for LowerPriority
	if c.Stream != nil {
		socket, finish, err := socketFor(ctx, c.Stream)
		if err != nil {
			return copier.Stats{}, fmt.Errorf("cannot connect the copier: %w", err)
		}
		defer finish()
		defer socket.Close() // This runs before finish, which waits until every copy of the socket is closed.
		p.Cmd.ExtraFiles = []*os.File{socket}
	}
	in, out, err := p.StartWithPipes()
	if err != nil {
		return copier.Stats{}, fmt.Errorf("cannot start the copier: %w", err)
	}
	m, err := c.converse(in, json.NewDecoder(out))
	if err != nil {
		cancel(err)
	}
	err = p.Wait()
	switch {
	case ctx.Err() != nil:
		return copier.Stats{}, context.Cause(ctx)
	case m.Failure != nil:
		return copier.Stats{}, m.Failure
	case m.Final:
		return m.Stats, nil
	case child.KilledBy(err) != 0: // The kernel may have been short of memory, for example.
		return copier.Stats{}, &failure{Text: "the copier was killed: " + err.Error(), Transient: true}
	}
	return copier.Stats{}, fmt.Errorf("the copier failed: %v", err)
}

// converse gives a process its job, and returns its last response. That isn't final if the process has died.
func (c Call) converse(in io.WriteCloser, out *json.Decoder) (m response, err error) {
	defer in.Close()
	job, err := json.Marshal(c.Job)
	if err != nil {
		return m, err
	}
	if out.Decode(&m) != nil { // The process has died at its start, and its exit status says why.
		return m, nil
	}
	if c.Ready != nil {
		if err := c.Ready(); err != nil {
			return m, err
		}
	}
	_, _ = in.Write(job) // if the process has died, its exit status says why
	for out.Decode(&m) == nil && !m.Final {
		if c.Progress != nil {
			c.Progress(m.Stats)
		}
	}
	return m, nil
}

// pipeBuffer is the size of the buffers between a stream and a child process, in bytes.
const pipeBuffer = 256 << 10

// socketFor returns a socket for a child process that is connected to stream. Once the child has ended and the socket
// is closed, finish passes the rest of its output on, and closes stream.
func socketFor(ctx context.Context, stream io.ReadWriteCloser) (socket *os.File, finish func(), err error) {
	if c, ok := stream.(*net.UnixConn); ok { // The child can use it directly.
		socket, err = c.File()
		return socket, func() { c.Close() }, err
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	own := os.NewFile(uintptr(pair[0]), "copier")
	read, written := make(chan struct{}), make(chan struct{})
	stop := context.AfterFunc(ctx, func() { stream.Close() })
	go func() {
		defer close(read)
		pipe(own, stream)
		_ = unix.Shutdown(pair[0], unix.SHUT_WR) // the child reads the end; it fails if the child is gone
	}()
	go func() {
		defer close(written)
		pipe(stream, own)
		_ = unix.Shutdown(pair[0], unix.SHUT_RD) // the child's writes fail
	}()
	finish = func() {
		<-written // The child's last output must be passed on before the stream is closed.
		stop()
		stream.Close() // This interrupts the goroutine that reads it.
		<-read
		own.Close()
	}
	return os.NewFile(uintptr(pair[1]), "copier"), finish, nil
}

// pipe copies until either side fails. The child process notices that, and reports it.
func pipe(to io.Writer, from io.Reader) {
	// The wrappers hide ReadFrom and WriteTo, which would use small buffers.
	_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, pipeBuffer))
}
