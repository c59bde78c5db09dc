package inside

import (
	"context"
	"errors"
	"maps"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"orch/cmd/internal/tunnels"
	"orch/engine/api"
)

// maxInterrupts is how many times SIGINT or SIGTERM are passed on to a command before orch gives up on it.
// It refuses no input, so it is not a user's limit.
const maxInterrupts = 2

// consoleGrace is how long a console may run after SIGTERM or SIGHUP. The first process of a container ignores signals
// that it doesn't handle.
const consoleGrace = 10 * time.Second

// linuxSignals has the signals that are passed on, with their numbers in a task. macOS numbers some differently.
var linuxSignals = map[os.Signal]int32{
	syscall.SIGHUP: 1, syscall.SIGINT: 2, syscall.SIGQUIT: 3, syscall.SIGUSR1: 10, syscall.SIGUSR2: 12,
	syscall.SIGTERM: 15,
}

// signalRelay passes the signals of this process to a command in a task.
type signalRelay struct {
	link *tunnels.Link
	// isInteractive is set with a terminal, where keys such as Ctrl-C are part of the input, and for `orch attach`,
	// which must not stop its task. A signal is then meant for orch itself.
	isInteractive bool
	isConsole     bool

	isUnderNohup bool
	interrupts   int              // how often SIGINT or SIGTERM has arrived
	graceOver    <-chan time.Time // nil until a console is asked to stop
}

// start passes signals on until stop is called. It closes interrupted if orch should exit without waiting for the
// command.
func (r *signalRelay) start() (interrupted <-chan struct{}, stop func()) {
	// This comes before Notify, after which the signal doesn't count as ignored.
	r.isUnderNohup = r.isConsole && !r.isInteractive && signal.Ignored(syscall.SIGHUP)
	signal.Reset(os.Interrupt, syscall.SIGTERM) // main would end this process
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, append(slices.Collect(maps.Keys(linuxSignals)), syscall.SIGWINCH, syscall.SIGPIPE)...)

	ctx, cancel := context.WithCancel(context.Background())
	gaveUp := make(chan struct{})
	var work sync.WaitGroup
	work.Go(func() {
		if err := r.run(ctx, signals); errors.Is(err, errGaveUp) {
			close(gaveUp)
		}
	})
	return gaveUp, func() {
		exitOnInterrupt() // before Stop, so that there is always a handler
		signal.Stop(signals)
		cancel()
		work.Wait()
	}
}

var errGaveUp = errors.New("stopped waiting for the command")

// run handles signals until ctx or the tunnel ends, or until it returns errGaveUp.
func (r *signalRelay) run(ctx context.Context, signals <-chan os.Signal) error {
	for {
		select {
		case s := <-signals:
			if err := r.handle(s); err != nil {
				return err
			}
		case <-r.graceOver:
			return errGaveUp
		case <-ctx.Done():
			return nil
		}
	}
}

func (r *signalRelay) handle(s os.Signal) error {
	if s == syscall.SIGINT || s == syscall.SIGTERM {
		r.interrupts++
	}
	switch {
	case s == syscall.SIGWINCH && r.isInteractive:
		return r.link.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Size{Size: windowSize()}})
	case s == syscall.SIGWINCH:
		return nil // the command has no terminal to resize
	case s == syscall.SIGPIPE:
		return nil // the write that has caused it returns an error, too
	case s == syscall.SIGHUP && r.isUnderNohup:
		return nil // the operator wants the console to outlive the terminal
	case r.isInteractive, r.interrupts > maxInterrupts:
		return errGaveUp
	}
	isStopRequest := s == syscall.SIGTERM || s == syscall.SIGHUP
	if r.isConsole && isStopRequest && r.graceOver == nil {
		r.graceOver = time.After(consoleGrace)
	}
	return r.link.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Signal{Signal: linuxSignals[s]}})
}

// exitOnInterrupt gives a signal that arrives while orch is exiting the same exit code as an earlier one.
func exitOnInterrupt() {
	late := make(chan os.Signal, 1)
	signal.Notify(late, os.Interrupt, syscall.SIGTERM)
	go func() { // ends with this process
		<-late
		os.Exit(130)
	}()
}
