package inside

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	xterm "golang.org/x/term"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/tunnels"
	"orch/engine/api"
)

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
	// Signals are caught first, or one could end orch and leave the terminal in raw mode.
	relay := &signalRelay{link: l, isInteractive: c.Terminal != nil || attached, isConsole: start.GetConsole() != nil}
	interrupted, stop := relay.start()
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
