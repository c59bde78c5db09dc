package language

import (
	"encoding/json"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
)

func evalCommand() *cobra.Command {
	in := &ParamFlags{}
	var output, explain, target string
	var asAnswer bool
	cmd := &cobra.Command{
		Use: "eval PLAYBOOK", Short: "Print the specification that a playbook declares",
		Long: `Evaluate a playbook without a cluster and print its specification as JSON. The
same sources and parameters give the same specification on any machine.

--explain prints where a value came from instead: the place that sets it, the
functions that were called to get there, and the parameters that it may depend
on, with the file or flag that set them. NAME is a service, a job, another
object such as volume.data, or stack. Add a dot and an argument of the builtin
that declares it to narrow it down: web.replicas, web.update.order,
web.env.PORT.`,
		Example: "  orch eval web.star --set tag=v2\n  orch eval web.star --explain web.replicas",
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("explain") {
				return in.explain(cmd, in.Path(args), explain, output)
			}
			im := &importer{}
			var err error
			if target != "" {
				if im.target, err = readTarget(target); err != nil {
					return err
				}
			}
			quiet := target != "" // the first evaluation, without a target, has printed the output and the warnings
			r, err := in.evaluateHere(cmd, in.Path(args), im, quiet)
			if err != nil {
				return err
			}
			if asAnswer {
				b, err := r.MarshalBinary()
				if err != nil {
					return err
				}
				result := childResult{Result: b, Projects: im.projects}
				return json.NewEncoder(term.Raw(cmd.OutOrStdout())).Encode(result)
			}
			im.projects.PrintNotes(cmd)
			return render.PrintSpec(cmd.OutOrStdout(), r.Spec)
		},
	}
	in.Flags(cmd)
	in.ComposeFlags(cmd)
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text, or json to also print errors as JSON")
	cmd.Flags().StringVar(&explain, "explain", "", "print where the value of `name` came from, such as web.replicas")
	cmd.Flags().BoolVar(&asAnswer, "answer", false, "print the result in the format that Evaluate reads")
	cmd.Flags().StringVar(&target, "target", "", "evaluate for the cluster in a `file` that EvaluateFor wrote")
	_ = cmd.Flags().MarkHidden("answer") // fails only for unknown flags
	_ = cmd.Flags().MarkHidden("target")
	return cmd
}

func paramsCommand() *cobra.Command {
	in := &ParamFlags{}
	var output string
	cmd := &cobra.Command{
		Use: "params PLAYBOOK", Short: "List a playbook's parameters without evaluating it",
		RunE: func(cmd *cobra.Command, args []string) error {
			params, err := paramsOf(cmd.Context(), in.Path(args), in.Selection)
			if err != nil {
				return playbookError(err)
			}
			if output == "json" {
				return cli.PrintJSON(cmd, params)
			}
			t := &cli.Table{Header: []string{"NAME", "TYPE", "DEFAULT", "WHAT"}}
			for _, p := range params {
				value := p.Default
				if p.Required {
					value = "(required)"
				}
				typ := p.Type
				doc := p.Doc
				limits := p.Limits()
				if p.Of != "" {
					typ += " of " + p.Of
				}
				if doc != "" && limits != "" {
					limits = " (" + limits + ")"
				}
				t.Add(p.Name, typ, value, doc+limits)
			}
			return t.Print(cmd, output)
		},
	}
	in.ComposeFlags(cmd)
	cli.OutputFlag(cmd, &output)
	return cmd
}
