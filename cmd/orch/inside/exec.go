package inside

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// execOptions are the flags of `orch exec`.
type execOptions struct {
	stdin, terminal       bool
	isConsole, noTerminal bool // for `orch console`
	user, workdir         string
	env                   []string
}

func execCommand() *cobra.Command {
	o, role := &execOptions{}, &roleFlag{}
	cmd := &cobra.Command{
		Use: "exec [flags] TASK|SERVICE[.SLOT] [COMMAND...]", Short: "Run a command or a shell in a task",
		Long: `Run a command in a running task, on any node. Without a command, this is a
shell: bash if the task has it, or else sh.

For a service, orch picks the first ready task and prints its name. orch exits
with the command's exit code. Signals such as Ctrl-C are forwarded; the third
Ctrl-C stops orch itself, which kills the command. The command also ends with
the task.`,
		Example: "  orch exec shop/web                         a shell\n" +
			"  orch exec -it shop/web.2 vi /etc/hosts     a program with a terminal\n" +
			"  orch exec shop/db pg_dump shop >dump.sql\n" +
			"  orch exec -i shop/db psql shop -c 'SET ROLE shop' -f - <dump.sql\n" +
			"  orch exec shop/db --role primary psql      in the task with a role",
		Args: cobra.MatchAll(cli.AtLeastOne("a task, a slot or a service, such as shop/web"), cli.ServiceFirst),
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		argv, err := role.cut(args[1:])
		if err != nil {
			return err
		}
		c, err := o.command(argv)
		if err != nil {
			return err
		}
		target, err := role.pick(cmd.Context(), client, args[0])
		if err != nil {
			return err
		}
		return run(cmd, client, &api.TunnelStart{Target: target, What: &api.TunnelStart_Command{Command: c}})
	})
	o.addFlags(cmd)
	role.addTo(cmd)
	return cmd
}

func (o *execOptions) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.SetInterspersed(false) // what follows the task belongs to the command
	f.BoolVarP(&o.stdin, "interactive", "i", false, "pass standard input to the command")
	f.BoolVarP(&o.terminal, "tty", "t", false, "give the command a terminal")
	f.StringVarP(&o.user, "user", "u", "", "`user[:group]` to run as (default: the task's)")
	f.StringVarP(&o.workdir, "workdir", "w", "", "`folder` to run in (default: the task's)")
	f.StringArrayVarP(&o.env, "env", "e", nil, "set a variable, `NAME=VALUE`; NAME alone copies it from this shell")
}

// command returns the command that the arguments after the task ask for.
func (o *execOptions) command(argv []string) (*api.TunnelCommand, error) {
	if len(argv) > 0 && argv[0] == "--" {
		argv = argv[1:]
	} else if len(argv) > 0 && strings.HasPrefix(argv[0], "-") {
		return nil, cli.Exit(2, fmt.Sprintf("orch: put %s before the task: what follows that is the command", argv[0]))
	}
	c := &api.TunnelCommand{Argv: argv, User: o.user, Workdir: o.workdir, Stdin: o.stdin}
	stdinIsTerminal := term.IsTerminal(int(os.Stdin.Fd()))
	stdoutIsTerminal := term.IsTerminal(int(os.Stdout.Fd()))
	terminal := o.terminal
	if len(argv) == 0 || o.isConsole { // a shell needs an input
		c.Stdin = true
		if stdinIsTerminal && stdoutIsTerminal && !o.noTerminal {
			terminal = true
		}
	}
	if terminal && c.Stdin && !stdinIsTerminal {
		return nil, cli.Exit(2, "orch: standard input is not a terminal: leave out -t")
	}
	for _, e := range o.env {
		if !strings.Contains(e, "=") {
			value, set := os.LookupEnv(e)
			if !set {
				return nil, cli.Exit(2, fmt.Sprintf("orch: --env %s: this variable isn't set here", e))
			}
			e += "=" + value
		}
		c.Env = append(c.Env, e)
	}
	if terminal {
		c.Terminal = windowSize()
		c.Env = append([]string{"TERM=" + terminalType(os.Getenv("TERM"))}, c.Env...)
	}
	return c, nil
}

// terminalType returns a value for TERM that images know. They lack the descriptions of newer terminals, and programs
// refuse to start without one.
func terminalType(own string) string {
	switch own {
	case "linux", "dumb", "ansi", "xterm", "xterm-256color", "screen", "screen-256color", "tmux", "tmux-256color":
		return own
	}
	if strings.HasPrefix(own, "vt") {
		return own
	}
	return "xterm-256color"
}

// windowSize returns the size of this terminal. It is 0 if that isn't known, as in some editors.
func windowSize() *api.TerminalSize {
	columns, rows, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil {
		columns, rows = 0, 0
	}
	return &api.TerminalSize{Columns: uint32(columns), Rows: uint32(rows)}
}
