package process

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/runtime/proctree"
	"orch/internal/wake"
)

// process identifies a process, also after its id has been reused.
type process struct {
	PID   int
	Start uint64 // field 22 of /proc/PID/stat: clock ticks since boot
}

// processOf returns the identity of the process that has the id pid now.
func processOf(pid int) process {
	s, _ := proctree.Read(pid)
	return process{pid, s.Start}
}

// isAlive reports whether the process exists and is not a zombie.
func (p process) isAlive() bool {
	if p.PID == 0 {
		return false
	}
	s, ok := proctree.Read(p.PID)
	return ok && s.Start == p.Start && !s.Ended()
}

// signal sends sig to p, but never to a later process with the same id. It ignores a
// process that has ended.
func (p process) signal(sig unix.Signal) error {
	fd, err := unix.PidfdOpen(p.PID, 0)
	if err != nil {
		return ignoreGone(err)
	}
	defer unix.Close(fd)
	// The descriptor stays with one process, so the id can't be reused between this check and the signal.
	if !p.isAlive() {
		return nil
	}
	return ignoreGone(unix.PidfdSendSignal(fd, sig, nil, 0))
}

func ignoreGone(err error) error {
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	return err
}

// await returns once p has ended or ctx ends. It uses Go's network poller, so it
// blocks no thread.
func (p process) await(ctx context.Context) error {
	fd, err := unix.PidfdOpen(p.PID, unix.PIDFD_NONBLOCK)
	if err != nil {
		// The process may still run: kernels before 5.10 lack this flag, for example.
		_ = pollUntil(ctx, func() bool { return !p.isAlive() })
		return ctx.Err()
	}
	if !p.isAlive() { // this is checked after the descriptor was opened, which may belong to a later process
		unix.Close(fd)
		return ctx.Err()
	}
	f := os.NewFile(uintptr(fd), "pidfd")
	defer f.Close()
	raw, err := f.SyscallConn()
	isPollable := err == nil && f.SetReadDeadline(time.Time{}) == nil // only files in Go's poller have deadlines
	if !isPollable {
		return pollUntil(ctx, func() bool { return !p.isAlive() })
	}
	// A deadline in the past interrupts the read.
	stop := context.AfterFunc(ctx, func() { _ = f.SetReadDeadline(time.Unix(1, 0)) })
	defer stop()
	err = raw.Read(func(fd uintptr) bool {
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, 0)
		return n > 0
	})
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// pollUntil calls done until it returns true, with pauses that grow from 1 to 50 ms, or
// returns the error of ctx.
func pollUntil(ctx context.Context, done func() bool) error {
	for pause := time.Millisecond; !done(); pause = min(2*pause, 50*time.Millisecond) {
		if !wake.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
	return nil
}
