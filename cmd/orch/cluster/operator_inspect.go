package cluster

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/security/grants"
	"orch/engine/state"
)

func operatorInspect() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "inspect [NAME]", Short: "Show the grants and limits of limited operators", Args: cli.UpTo(1),
		Long: `Show the grants and limits of an operator who is limited to stacks, or of all of
them.

` + holderHelp,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		r, err := clients.Call(cmd.Context(), client.ListAllowances, &api.ListAllowancesRequest{})
		if err != nil {
			return err
		}
		all := r.Allowances
		if len(args) > 0 {
			named := func(holder string) *api.Allowance {
				return cli.First(all, func(a *api.Allowance) bool { return a.Holder == holder })
			}
			a := cmp.Or(named(args[0]), named(state.CiHolder(args[0])))
			if a == nil {
				return fmt.Errorf("no operator, trust rule or login role %q is limited to stacks; "+
					"`orch operator inspect` lists those that are", args[0])
			}
			all = []*api.Allowance{a}
		}
		switch {
		case output == "json":
			return cli.PrintMessages(cmd, all)
		case len(all) == 0:
			return cli.Report(cmd, nil, "No operator, trust rule or login role is limited to stacks.")
		}
		for _, a := range all {
			printAllowance(cmd.OutOrStdout(), a)
		}
		return nil
	})
	cli.OutputFlag(cmd, &output)
	return cmd
}

func printAllowance(w io.Writer, a *api.Allowance) {
	fmt.Fprintf(w, "%s\n  Limits: %s\n", term.Line(a.Holder), describeLimits(a))
	if len(a.Grants) == 0 {
		fmt.Fprintln(w, "  Grants: none")
		return
	}
	fmt.Fprintln(w, "  Grants:")
	for _, grant := range a.Grants {
		var notes []string
		if slices.Contains(a.Inherited, grant) {
			notes = append(notes, "inherited")
		}
		if grants.WhyRoot(grant) != "" {
			notes = append(notes, "root on the nodes")
		}
		if len(notes) > 0 {
			grant += " (" + strings.Join(notes, ", ") + ")"
		}
		fmt.Fprintf(w, "    %s\n", term.Line(grant))
	}
}
