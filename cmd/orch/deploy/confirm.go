package deploy

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
)

// confirm asks whether a release may take its risks, and revert what operators changed.
func (o *runOptions) confirm(cmd *cobra.Command, a *api.ApplyResponse) error {
	var text strings.Builder
	var flags []string // that a script needs instead of an answer
	for _, r := range a.Risks {
		fmt.Fprintf(&text, "  %s\n", term.Line(r.Text))
	}
	if len(a.Risks) > 0 {
		flags = append(flags, draft.AcceptFlag(a.Risks))
	}
	if len(a.Reverts) > 0 {
		ways := "To keep a rollback or a removal, change the playbook or its variables."
		if !o.keep {
			ways = "To keep replica counts and parameters, use --keep. " + ways
		}
		fmt.Fprintf(&text, "This release would revert what operators changed in stack %s:\n  %s\n%s\n",
			a.Stack, strings.Join(a.Reverts, "\n  "), ways)
		flags = append(flags, "--yes")
	}
	if cli.Terminal(cmd) == nil {
		return cli.Exit(1, fmt.Sprintf("orch: nothing was changed:\n%sTo deploy it anyway, use %s.",
			&text, strings.Join(flags, " ")))
	}
	render.PrintChanges(cmd.ErrOrStderr(), a.Changes)
	return cli.Confirm(cmd, false, text.String()+"Deploy it?")
}

// confirmCluster asks before `orch run`, which is for trying things, deploys to the default context.
func (o *runOptions) confirmCluster(cmd *cobra.Command) error {
	target, err := clients.CurrentTarget()
	if err != nil {
		return nil // the command can't connect, and reports why
	}
	isOnThisMachine := target.Address == ""
	if o.yes || isOnThisMachine || clients.IsContextNamed() {
		return nil
	}
	if cli.Terminal(cmd) == nil {
		return cli.Exit(1, fmt.Sprintf("orch: nothing was changed: this would deploy to %s, and leave the stack "+
			"running there. To do that, use `orch deploy`. To use this machine, add --context local.",
			target.Place()))
	}
	return cli.Confirm(cmd, false, "Deploy the stack there, and leave it running?")
}
