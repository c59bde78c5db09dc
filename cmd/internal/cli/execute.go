package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
)

// Execute runs a command line, prints its error and returns the exit code. explain words the errors that have no exit
// code of their own.
func Execute(ctx context.Context, root *cobra.Command, args []string, explain func(error) string) int {
	root.SetArgs(args)
	err := root.ExecuteContext(ctx)
	stderr := root.ErrOrStderr()
	var exit *ExitError
	var unknown *UnknownError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &unknown):
		fmt.Fprintln(stderr, unknown.Advice(args))
		return 2
	case errors.As(err, &exit):
		if exit.Text != "" {
			fmt.Fprintln(stderr, exit.Text)
		}
		return exit.Code
	case ctx.Err() != nil && errors.Is(err, context.Canceled):
		fmt.Fprintln(stderr, "orch: interrupted")
		return 130
	}
	fmt.Fprintln(stderr, "orch: "+explain(err))
	return 1
}
