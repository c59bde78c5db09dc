package inside

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	xterm "golang.org/x/term"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/tunnels"
	"orch/engine/api"
)

// maxInterrupts is how many times SIGINT or SIGTERM are passed on to a command before orch gives up on it.
const maxInterrupts = 2

// consoleGrace is how long a console may run after SIGTERM or SIGHUP. The first process of a container ignores signals
// that it doesn't handle.
const consoleGrace = 10 * time.Second

// run connects this process's streams with a command in a task, or with the task's own program, and returns the exit
// code of that as an error.
func run(cmd *cobra.Command, client clients.Cluster, start *api.TunnelStart) error {
	l, err := openTunnel(cmd, client, start)
	if err != nil {
		return err
	}
	defer l.Close()
	c := cmp.Or(start.GetCommand(), start.GetConsole().GetCommand())
	attached := c == nil // `orch attach` starts no command
	if attached {
		c = attachedStreams(cmd, l)
	}
	// This comes first: in raw mode, no signal may end orch.
	interrupted, stop := passSignals(l, c.Terminal != nil || attached, start.GetConsole() != nil)
	defer stop()
	reset := func() {} // cleans up the screen if the program had no chance to
	if c.Terminal != nil && c.Stdin {
		fd := int(os.Stdin.Fd())
		before, err := xterm.MakeRaw(fd)
		if err != nil {
			return fmt.Errorf("cannot use this terminal: %w", err)
		}
		defer func() { _ = xterm.Restore(fd, before) }()
		if xterm.IsTerminal(int(os.Stdout.Fd())) {
			reset = func() { fmt.Fprint(term.Raw(cmd.OutOrStdout()), leaveScreen) }
		}
	}
	if c.Stdin {
		go func() { // ends with this process: a read of standard input can't be interrupted
			_, _ = io.Copy(struct{ io.Writer }{l}, os.Stdin) // the command may not want all of it
			_ = l.CloseWrite()
		}()
	}
	var result *api.TunnelResult
	printed := make(chan struct{})
	go func() { // may end with this process, if nobody reads its output
		defer close(printed)
		result, err = l.Print(term.Raw(cmd.OutOrStdout()), term.Raw(cmd.ErrOrStderr()))
	}()
	select {
	case <-printed:
	case <-interrupted:
		reset()
		if attached {
			return nil
		}
		return cli.Exit(130, "orch: interrupted")
	}
	switch {
	case errors.Is(err, syscall.EPIPE): // as with `| head`
		return cli.Exit(128+int(syscall.SIGPIPE), "")
	case err != nil:
		reset()
		return err
	case result.TaskEnded && attached:
		reset()
		return cli.Exit(int(result.ExitCode), fmt.Sprintf("orch: %s has ended", l.Task.Id))
	case result.TaskEnded && start.GetConsole() != nil:
		reset()
		return cli.Exit(int(result.ExitCode), "orch: "+result.Error)
	case result.TaskEnded:
		reset()
		return cli.Exit(int(result.ExitCode), fmt.Sprintf("orch: %s ended, and the command with it", l.Task.Id))
	case result.Error != "":
		return cli.Exit(max(1, int(result.ExitCode)), "orch: "+result.Error)
	case result.ExitCode != 0:
		return cli.Exit(int(result.ExitCode), "")
	}
	return nil
}

// openTunnel opens a tunnel to a task. It names the task if the operator has left the choice to the cluster.
func openTunnel(cmd *cobra.Command, client clients.Cluster, start *api.TunnelStart) (*tunnels.Link, error) {
	target := start.Target
	explain := explainWait
	if start.GetConsole() != nil {
		explain = explainConsoleWait
	}
	endWait := explain(cmd.ErrOrStderr(), target)
	l, err := tunnels.Open(cmd.Context(), client, start)
	endWait()
	if err != nil {
		return nil, err
	}
	if !strings.Contains(target, "#") && !strings.HasPrefix(l.Task.Id, target+"#") {
		fmt.Fprintf(cmd.ErrOrStderr(), "orch: in %s on node %s\n", l.Task.Id, l.Task.Node)
	}
	for _, note := range l.Task.Notes {
		fmt.Fprintln(cmd.ErrOrStderr(), "orch:", term.Line(note))
	}
	return l, nil
}

// leaveScreen undoes what a program that was killed may have set on a terminal: the alternate screen, a hidden cursor,
// reports of the mouse and of pasted text, and colors.
const leaveScreen = "\x1b[?1047l\x1b[?25h\x1b[?1000l\x1b[?1002l\x1b[?1003l\x1b[?1006l\x1b[?2004l\x1b[0m\r\n"

// linuxSignals has the signals that are passed on, with their numbers in a task. macOS numbers some differently.
var linuxSignals = map[os.Signal]int32{
	syscall.SIGHUP: 1, syscall.SIGINT: 2, syscall.SIGQUIT: 3, syscall.SIGUSR1: 10, syscall.SIGUSR2: 12,
	syscall.SIGTERM: 15,
}

// passSignals passes signals to the command until stop is called. With a terminal, keys such as Ctrl-C are part of the
// input, and a signal is for orch itself: it closes interrupted.
func passSignals(l *tunnels.Link, terminal, isConsole bool) (interrupted <-chan struct{}, stop func()) {
	gaveUp := make(chan struct{})
	// This comes before Notify, after which the signal doesn't count as ignored.
	isUnderNohup := isConsole && !terminal && signal.Ignored(syscall.SIGHUP)
	signal.Reset(os.Interrupt, syscall.SIGTERM) // main would end this process
	signals, done := make(chan os.Signal, 16), make(chan struct{})
	signal.Notify(signals, append(slices.Collect(maps.Keys(linuxSignals)), syscall.SIGWINCH, syscall.SIGPIPE)...)
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		defer close(done)
		interrupts := 0
		var graceOver <-chan time.Time // nil until a console is asked to stop
		for {
			var s os.Signal
			select {
			case s = <-signals:
			case <-graceOver:
				close(gaveUp)
				return
			case <-ctx.Done():
				return
			}
			if s == syscall.SIGINT || s == syscall.SIGTERM {
				interrupts++
			}
			var err error
			switch {
			case s == syscall.SIGWINCH && terminal:
				err = l.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Size{Size: windowSize()}})
			case s == syscall.SIGWINCH:
				continue // the command has no terminal to resize
			case s == syscall.SIGPIPE:
				continue // the write that has caused it returns an error, too
			case s == syscall.SIGHUP && isUnderNohup:
				continue // the operator wants the console to outlive the terminal
			case terminal, interrupts > maxInterrupts:
				close(gaveUp)
				return
			default:
				isStopRequest := s == syscall.SIGTERM || s == syscall.SIGHUP
				if isConsole && isStopRequest && graceOver == nil {
					graceOver = time.After(consoleGrace)
				}
				err = l.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Signal{Signal: linuxSignals[s]}})
			}
			if err != nil {
				return // the tunnel has ended
			}
		}
	}()
	return gaveUp, func() {
		exitOnInterrupt()
		signal.Stop(signals)
		cancel()
		<-done
	}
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
