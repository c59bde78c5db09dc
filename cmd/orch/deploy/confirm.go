package deploy

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
)

// confirm asks whether a release may replace another project's stack, lock clients out of a database, start services
// without their data, and revert what operators changed.
func (o *runOptions) confirm(cmd *cobra.Command, a *api.ApplyResponse) error {
	var refusals, questions []string
	if a.Replacement != "" { // it is only requested on a terminal
		questions = append(questions, term.Line(a.Replacement)+"\n")
	}
	for _, lockout := range a.Lockouts { // likewise
		questions = append(questions, term.Line(lockout)+"\n")
	}
	if empty := draft.EmptyStarts(a.Detached); len(empty) > 0 {
		var list strings.Builder
		render.PrintDetached(&list, empty, true)
		refusals = append(refusals, fmt.Sprintf("start services of stack %s without their data:\n%s", a.Stack, &list))
		questions = append(questions, "This starts services without their data:\n"+list.String())
	}
	if len(a.Reverts) > 0 && o.plan == "" { // `orch plan` has shown the reverts of a saved plan
		ways := "To keep a rollback or a removal, change the playbook or its variables."
		if !o.keep {
			ways = "To keep replica counts and parameters, use --keep. " + ways
		}
		list := fmt.Sprintf("  %s\n%s\n", strings.Join(a.Reverts, "\n  "), ways)
		refusals = append(refusals, fmt.Sprintf("revert what operators changed in stack %s:\n%s", a.Stack, list))
		questions = append(questions, "This reverts what operators changed:\n"+list)
	}
	if cli.Terminal(cmd) == nil {
		return cli.Exit(1, "orch: nothing was changed: this release would "+strings.Join(refusals, "It would also ")+
			"To deploy it anyway, use --yes.")
	}
	render.PrintChanges(cmd.ErrOrStderr(), a.Changes)
	return cli.Confirm(cmd, false, strings.Join(questions, "")+"Deploy it?")
}
