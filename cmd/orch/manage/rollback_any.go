package manage

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"orch/cmd/internal/cli"
)

// rollbackCommand is `orch stack rollback` or `orch service rollback`, depending on its argument.
func rollbackCommand() *cobra.Command {
	cmd, service := stackRollback(), serviceRollback()
	cmd.Use = "rollback STACK [RELEASE] | STACK/SERVICE"
	cmd.Short = "Roll a stack or a service back to an earlier release"
	cmd.Long += "\n\nThis is the same as `orch stack rollback` or, with STACK/SERVICE, as\n`orch service rollback`."
	cmd.Example = "  orch rollback shop\n  orch rollback shop --now\n  orch rollback shop 3\n  orch rollback shop/web"
	runForStack := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !strings.Contains(args[0], "/") {
			return runForStack(cmd, args)
		}
		if err := cli.ServiceArg(cmd, args); err != nil {
			return err
		}
		if data, _ := cmd.Flags().GetBool("data"); data {
			stack, _, _ := strings.Cut(args[0], "/")
			return cli.Exit(2, "orch: --data takes a whole stack back, as its services share the data: "+
				"`orch rollback "+stack+" --data`")
		}
		// Only this command's flags were parsed, so the service's command needs a copy of their values.
		var err error
		service.Flags().VisitAll(func(f *pflag.Flag) {
			if given := cmd.Flag(f.Name); given.Changed {
				err = errors.Join(err, f.Value.Set(given.Value.String()))
			}
		})
		if err != nil {
			return err
		}
		return service.RunE(cmd, args)
	}
	return cmd
}
