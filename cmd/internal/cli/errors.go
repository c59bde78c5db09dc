package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"orch/internal/spelling"
)

// ExitError ends the program with an exit code.
type ExitError struct {
	Code int
	Text string // for standard error; empty if everything is printed already
}

func (e *ExitError) Error() string { return e.Text }

// Exit returns an error that prints text and ends the program with an exit code.
func Exit(code int, text string) error { return &ExitError{code, text} }

// UnknownError reports a command or a flag that orch doesn't have.
type UnknownError struct {
	at   *cobra.Command // the command it was typed after
	args []string       // without flags
	flag bool           // a flag is unknown, not a command
	text string
	near string // the most similar name, or ""
}

func (e *UnknownError) Error() string { return e.text }

// Advice returns the error with a suggestion: orch's equivalent of a Docker command, or the most similar name. typed is
// the whole command line.
func (e *UnknownError) Advice(typed []string) string {
	operands := append(strings.Fields(e.at.CommandPath())[1:], e.args...)
	isMistypedFlag := e.flag && e.near != "" // then the similar flag helps more than Docker's command
	if row := FindDockerCommand(operands, typed, e.flag); row != nil && !isMistypedFlag {
		return fmt.Sprintf("orch: %s. Instead of `docker %s`:\n  %s\nSee `orch help swarm`.", e.text, row[0], row[1])
	}
	text := "orch: " + e.text
	if e.near != "" {
		text += fmt.Sprintf("; did you mean %q?", e.near)
	}
	if !e.at.HasParent() && !e.flag {
		return text + "\nSee `orch help all`."
	}
	return text + "\nSee `" + e.at.CommandPath() + " --help`."
}

// Group is the RunE of a command that only has subcommands: it shows the help, or returns an UnknownError.
func Group(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	var names []string
	for _, c := range cmd.Commands() {
		if !c.Hidden {
			names = append(names, c.Name())
		}
	}
	return &UnknownError{
		at: cmd, args: args, text: fmt.Sprintf("`%s` has no command %q", cmd.CommandPath(), args[0]),
		near: spelling.Nearest(args[0], names),
	}
}

// FlagError turns cobra's error about a flag into an UnknownError or an ExitError.
func FlagError(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); cmd.HasSubCommands() && len(args) > 0 {
		return Group(cmd, args) // the flag belongs to an unknown subcommand
	}
	var missing *pflag.NotExistError
	if !errors.As(err, &missing) {
		return Exit(2, "orch: "+err.Error()+"\nSee `"+cmd.CommandPath()+" --help`.")
	}
	unknown := &UnknownError{at: cmd, args: cmd.Flags().Args(), flag: true, text: err.Error()}
	if name := missing.GetSpecifiedName(); missing.GetSpecifiedShortnames() == "" {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
		if near := spelling.Nearest(name, names); near != "" {
			unknown.near = "--" + near
		}
	}
	return unknown
}
