package child

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
)

// self is the running program on Linux. cmd/e2e/arm64 links in a script that starts the emulator instead.
var self = "/proc/self/exe"

// Executable returns the path from which children start. It is exported for those that start inside a task.
func Executable() string {
	if _, err := os.Stat(self); err != nil {
		if path, err := os.Executable(); err == nil {
			return path
		}
	}
	return self
}

func command(ctx context.Context, kind Kind, args []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, Executable(), append([]string{string(kind)}, args...)...)
	cmd.Args[0], cmd.Dir = os.Args[0], "/"
	return cmd
}

// Process is a child that its parent waits for.
type Process struct {
	Cmd *exec.Cmd // may be adjusted before the start; use the methods of Process to start it and wait for it

	stderr head
	ended  chan struct{}
	once   sync.Once // closes ended
}

// Command prepares a child that runs in the root folder. It is killed when ctx ends or, on Linux, its parent dies.
func Command(ctx context.Context, kind Kind, args ...string) *Process {
	p := &Process{Cmd: command(ctx, kind, args), ended: make(chan struct{})}
	p.Cmd.Stderr, p.Cmd.SysProcAttr = &p.stderr, dieWithParent()
	return p
}

// Start starts the child. If it succeeds, the caller must call Wait.
func (p *Process) Start() error {
	started := make(chan error)
	go func() {
		// For the kernel, the parent is the thread that forked (golang/go#27505), and the Go runtime may end a thread
		// at any time. So the thread is reserved until the child has ended.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := p.Cmd.Start()
		if started <- err; err == nil {
			<-p.ended
		}
	}()
	return <-started
}

// StartWithPipes is like Start, and returns the child's standard input and output. Wait closes them.
func (p *Process) StartWithPipes() (io.WriteCloser, io.Reader, error) {
	in, inError := p.Cmd.StdinPipe()
	out, err := p.Cmd.StdoutPipe()
	if err = errors.Join(inError, err); err != nil {
		return nil, nil, err
	}
	return in, out, p.Start()
}

// Signal sends a signal to the child, unless it has ended.
func (p *Process) Signal(s os.Signal) { _ = p.Cmd.Process.Signal(s) }

// Wait waits for the child to end. If it has failed, the error has its exit status and the first line of Stderr.
func (p *Process) Wait() error {
	err := p.Cmd.Wait()
	p.once.Do(func() { close(p.ended) })
	if reason, _, _ := strings.Cut(p.Stderr(), "\n"); err != nil && reason != "" {
		return fmt.Errorf("%w: %s", err, reason)
	}
	return err
}

// Stderr returns the beginning of the child's standard error, without surrounding space. Call it after Wait.
func (p *Process) Stderr() string { return strings.TrimSpace(string(p.stderr)) }

// KilledBy returns the signal in an error of Wait, or 0 if no signal ended the child.
func KilledBy(err error) syscall.Signal {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && !exit.Exited() {
		return exit.Sys().(syscall.WaitStatus).Signal()
	}
	return 0
}

// head is a writer that keeps the first headSize bytes, because that is where a Go program says why it crashed.
type head []byte

const headSize = 1 << 20

func (h *head) Write(p []byte) (int, error) {
	*h = append(*h, p[:min(len(p), headSize-len(*h))]...)
	return len(p), nil
}
