package restic

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
)

// ErrEmpty is the error of a stream without any data.
var ErrEmpty = errors.New("the dump is empty")

// BackupStream saves what write writes as the only file of a snapshot. There is no snapshot unless write returns nil,
// and has written something. write is called once, and gets an error from its writer if restic has failed.
func (r Repository) BackupStream(
	ctx context.Context, name string, write func(io.Writer) error, o BackupOptions,
) (Summary, error) {
	ours, theirs, err := newInput()
	if err != nil {
		return Summary{}, fmt.Errorf("cannot create restic's input: %w", err)
	}
	defer ours.Close()
	running, stop := context.WithCancel(ctx)
	defer stop()

	in := &meter{to: ours}
	var isComplete atomic.Bool
	var s Summary
	var failed error
	ended := make(chan struct{})
	go func() {
		defer theirs.Close() // which fails a write that waits
		defer close(ended)
		s, failed = r.backup(running, call{
			args: []string{"--stdin", "--stdin-filename=" + name}, stdin: theirs,
			// While restic waits for a slow dump, the target isn't to blame.
			isBusy: func() bool {
				if in.moved.Swap(false) {
					return true
				}
				return !in.waiting.Load() && !isComplete.Load()
			},
		}, o)
	}()

	err = writeWhole(in, write)
	if err == nil {
		isComplete.Store(true)
		err = ours.CloseWrite()
	}
	if err != nil {
		stop() // restic ends while its input is still open
	}
	<-ended
	switch {
	case failed != nil && (err == nil || in.err != nil): // restic has failed first, and wasn't just stopped above.
		return Summary{}, failed
	case err != nil:
		return Summary{}, err
	case s.Size != in.size:
		return Summary{}, fmt.Errorf("restic has saved %d bytes of a dump that has %d", s.Size, in.size)
	}
	return s, nil
}

// writeWhole returns an error unless write has written something, and all of it has arrived.
func writeWhole(in *meter, write func(io.Writer) error) error {
	if err := write(in); err != nil {
		return err
	}
	if in.err != nil { // write has ignored it.
		return in.err
	}
	if in.size == 0 {
		return ErrEmpty
	}
	return nil
}

// newInput returns the two ends of restic's input. If this process dies, a pipe would end as if the stream were
// complete. But a socket that is closed with unread data gives its peer an error, so ours has a byte that is never
// read.
func newInput() (ours *net.UnixConn, theirs *os.File, err error) {
	syscall.ForkLock.RLock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fds[0])
		syscall.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, nil, err
	}
	file, theirs := os.NewFile(uintptr(fds[0]), "input"), os.NewFile(uintptr(fds[1]), "input")
	defer file.Close()
	var conn net.Conn
	if _, err = theirs.Write([]byte{0}); err == nil {
		conn, err = net.FileConn(file)
	}
	if err != nil {
		theirs.Close()
		return nil, nil, err
	}
	return conn.(*net.UnixConn), theirs, nil
}

// meter is a writer that shows which side of a stream waits for the other.
type meter struct {
	to      io.Writer
	moved   atomic.Bool // a write has returned since the last check for a stall
	waiting atomic.Bool // a write is in progress
	size    uint64
	err     error // the first
}

func (m *meter) Write(p []byte) (int, error) {
	if m.err != nil {
		return 0, m.err
	}
	m.waiting.Store(true)
	n, err := m.to.Write(p)
	m.moved.Store(true)
	m.waiting.Store(false)
	m.size += uint64(n)
	m.err = err
	return n, err
}
