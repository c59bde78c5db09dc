package language

import (
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/engine/volume/place"
	"orch/playbooks/eval"
)

func lintCommand() *cobra.Command {
	in := &ParamFlags{}
	var output string
	var strict bool
	cmd := &cobra.Command{
		Use: "lint PATH...", Short: "Report likely mistakes in playbooks",
		Long: `Report likely mistakes in the source of playbooks and modules. Exits with 1
if there are any. A comment "# lint: ignore RULE" at the end of a line disables
a rule there. The warning that a volume needs a choice of copies goes to
standard error, and doesn't change the exit code.

A playbook is also evaluated with the defaults of its parameters, and with
placeholders for the required ones. Other values may avoid its errors, so they
go to standard error too, and only count as mistakes with --strict.

For a Compose file, the mistakes are the keys that orch can't carry over. The
other notes go to standard error.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := eval.Files(args, ".star")
			if err != nil {
				return playbookError(err)
			}
			noteUnlinted(cmd, args)
			if len(in.Files) > 0 {
				files = in.Files[:1] // the files of -f are one project, for which the first one stands
			}
			all := []eval.Diagnostic{}
			for _, path := range files {
				found, err := in.lintFile(cmd, path)
				if err != nil {
					return err
				}
				all = append(all, found...)
				if in.isCompose(path) {
					continue // it has been evaluated
				}
				refused, err := evaluationErrors(cmd.Context(), path)
				if err != nil {
					return err
				}
				if strict {
					all = append(all, refused...)
				} else {
					noteEvaluationErrors(cmd, path, refused)
				}
			}
			if output == "json" {
				if err := cli.PrintJSON(cmd, all); err != nil {
					return err
				}
			} else {
				for _, d := range all {
					fmt.Fprintln(cmd.OutOrStdout(), d.String())
				}
			}
			if len(all) > 0 {
				return &cli.ExitError{Code: 1}
			}
			return nil
		},
	}
	in.ComposeFlags(cmd)
	cmd.Flags().BoolVar(&strict, "strict", false, "count the errors of a playbook's evaluation as mistakes")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if len(in.Selection.flags()) > 0 {
			return in.Args(cmd, args)
		}
		return cli.AtLeastOne("a path")(cmd, args)
	}
	cli.OutputFlag(cmd, &output)
	return cmd
}

// lintFile returns the findings in a playbook or a Compose file. Warnings about placement are only printed, so they
// don't affect the exit code.
func (in *ParamFlags) lintFile(cmd *cobra.Command, path string) ([]eval.Diagnostic, error) {
	if in.isCompose(path) {
		return in.lintCompose(cmd, path)
	}
	found, err := eval.Lint(path)
	if err != nil {
		return nil, playbookError(err)
	}
	for _, w := range place.GroupsOf(eval.Sketch(path)).Warnings(nil) {
		fmt.Fprintf(cmd.ErrOrStderr(), "%s: %s\n", w.Origin, w)
	}
	return found, nil
}
