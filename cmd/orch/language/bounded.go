package language

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/internal/sizelimit"
	"orch/playbooks/eval"
)

// InChild is set in a child process of runInChild, which does the work of the command itself.
var InChild bool

// RunChild runs the child process of runInChild. Tests on a simulated cluster replace it, to stay in one process.
var RunChild = eval.Bounded

// bounded makes a command run in a child process with limited memory. An interrupt ends the child at once, also in the
// middle of an evaluation.
func bounded(cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if InChild {
			return run(cmd, args)
		}
		file := ""
		if len(args) == 1 {
			file = args[0]
		}
		if err := readPipes(cmd); err != nil {
			return err
		}
		if err := runInChild(cmd.Context(), file, os.Args[1:], os.Stdout); err != nil {
			return reportPlaybookError(cmd, err)
		}
		return nil
	}
	return cmd
}

// readPipes reads the pipes that a command's flags name, such as <(sops -d prod.env). A child process can't open them,
// but gets what this process has read.
func readPipes(cmd *cobra.Command) error {
	var files []string
	for _, flag := range []string{"params", "env-file", "file"} {
		values, _ := cmd.Flags().GetStringArray(flag) // not every command has the flag
		files = append(files, values...)
	}
	for _, file := range files {
		if !sizelimit.IsPipe(file) {
			continue
		}
		if _, err := sizelimit.Text.ReadFile(file); err != nil {
			return cli.Exit(2, "orch: "+err.Error())
		}
	}
	return nil
}

// runInChild runs this program with args in a child process with limits. The child prints its errors itself, and
// runInChild returns an ExitError with its exit code. file names the playbook in errors about the limits, which the
// child can't print.
func runInChild(ctx context.Context, file string, args []string, stdout io.Writer) error {
	code, err := RunChild(ctx, file, args, stdout)
	switch {
	case errors.Is(err, context.Canceled):
		return cli.Exit(130, "orch: interrupted")
	case err != nil:
		return err
	case code != 0:
		return &cli.ExitError{Code: code}
	}
	return nil
}
