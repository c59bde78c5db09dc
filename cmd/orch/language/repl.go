package language

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/internal/sizelimit"
	"orch/internal/textfile"
	"orch/playbooks/eval"
)

// Planner prints what deploying an evaluated playbook would change, as `orch plan` does.
type Planner func(cmd *cobra.Command, r *eval.Result) error

var errInterrupted = cli.Exit(130, "orch: interrupted")

func replCommand(plan Planner) *cobra.Command {
	in := &ParamFlags{}
	cmd := &cobra.Command{
		Use: "repl [PLAYBOOK]", Short: "Try the language interactively",
		Long: `Evaluate Starlark statements as you type them, with all builtins and load().
With a playbook, its variables and functions are available, too. A value is
printed as a playbook would write it.

  plan()           show what deploying your input would change
  help("service")  explain a builtin

Tab completes names and parameters, and Up recalls earlier lines, including
lines from earlier sessions. An empty line ends a function or another block.
Ctrl-C clears the line or interrupts the running statement, Ctrl-D ends the
session. Statements run in a child process with the limits of a playbook.

If the input isn't a terminal, it is evaluated as a whole, and orch exits with 1
if it has an error.`,
		Example: "  orch repl\n  orch repl web.star --env prod\n  echo 'web.with_(replicas = 3)' | orch repl web.star",
		Args:    cli.UpTo(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			path := strings.Join(args, "")
			params, err := in.read(path)
			if err != nil {
				return err
			}
			s, err := eval.StartSession(cmd.Context(), path, *params)
			if cmd.Context().Err() != nil {
				return errInterrupted
			}
			if err != nil {
				return playbookError(err)
			}
			defer s.Close()
			s.Print = func(text string) { fmt.Fprintln(cmd.OutOrStdout(), text) }
			s.Plan = func(r *eval.Result) {
				if err := plan(cmd, r); err != nil {
					fmt.Fprintln(cmd.ErrOrStderr(), err)
				}
			}
			if terminal := cli.Terminal(cmd); terminal != nil {
				return interact(cmd, s, terminal, path)
			}
			return evaluateInput(cmd, s)
		},
	}
	in.Flags(cmd)
	return cmd
}

// evaluateInput evaluates all of the standard input at once.
func evaluateInput(cmd *cobra.Command, s *eval.Session) error {
	stop := context.AfterFunc(cmd.Context(), func() { os.Exit(130) }) // reading can't be interrupted
	text, err := sizelimit.Text.Read("standard input", cmd.InOrStdin())
	stop()
	if err == nil {
		text, err = textfile.Lenient(text)
	}
	if err != nil {
		return fmt.Errorf("cannot read the input: %w", err)
	}
	err = s.Run(cmd.Context(), strings.TrimSuffix(string(text), "\n")+"\n")
	if cmd.Context().Err() != nil {
		return errInterrupted
	}
	if invalid, ok := errors.AsType[*eval.Error](err); ok {
		return cli.Exit(1, invalid.Error())
	}
	return err
}

// interact evaluates what is typed on a terminal until Ctrl-D.
func interact(cmd *cobra.Command, s *eval.Session, terminal *os.File, path string) error {
	editor, err := newLineEditor(terminal, cmd.OutOrStdout(), &completer{path: path, session: s})
	if err != nil {
		return err
	}
	defer editor.close()
	fmt.Fprintf(cmd.OutOrStdout(), "orch %s. Tab completes, plan() shows the changes, help(\"service\") explains, "+
		"Ctrl-D ends.\n", cli.Version)
	signal.Reset(os.Interrupt) // it ends a statement, not the session
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt)
	defer signal.Stop(interrupts)
	for {
		text, err := editor.statement(cmd.Context())
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		switch strings.TrimSpace(text) {
		case "":
			continue
		case "exit", "exit()", "quit", "quit()":
			return nil
		}
		err = eval.Interruptible(cmd.Context(), interrupts, func(ctx context.Context) error { return s.Run(ctx, text) })
		if cmd.Context().Err() != nil {
			return errInterrupted
		}
		if err != nil {
			fmt.Fprintln(cmd.ErrOrStderr(), err)
		}
	}
}
