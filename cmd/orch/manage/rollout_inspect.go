package manage

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/span"
)

func rolloutInspect() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "inspect STACK/SERVICE", Short: "Show a service's newest rollout: policy, ops and results",
		Args: cli.ServiceArg,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			s, err := render.NewestRollout(cmd, client, args[0])
			if err != nil {
				return err
			}
			if output == "json" {
				return cli.PrintMessages(cmd, []*api.RolloutStatus{s})
			}
			return printRollout(cmd.OutOrStdout(), s)
		}),
	}
	cli.OutputFlag(cmd, &output)
	return cmd
}

// printRollout prints the policy of a rollout, its ops and what it waits for.
func printRollout(out io.Writer, s *api.RolloutStatus) error {
	if err := printPolicy(out, s); err != nil {
		return err
	}
	fmt.Fprintln(out)
	ops := term.NewColumns(out)
	ops.Row("OP", "", "WHAT", "AT", "TOOK", "RESULT", "ASKED FOR BY")
	for _, op := range s.Rollout.Journal {
		by := op.Origin
		if op.Engine {
			by = "the engine"
		}
		at := op.BegunAt.AsTime().Local().Format("15:04:05.000")
		ops.Row(fmt.Sprint(op.Seq), render.OpMark(op), render.OpText(op), at, render.OpDuration(op),
			render.OpResult(s.Rollout, op), by)
		for i, x := range op.Samples {
			verdict := "bad"
			if x.Ok {
				verdict = "good"
			}
			what := fmt.Sprintf("  sample %d: %s", i+1, verdict)
			if op.Kind == api.OpVisit {
				break // the op's own row has the result
			}
			if state.IsWatch(op) {
				if op.Reason == x.Reason {
					break // the op's own row has this result
				}
				what = "  counted at " + render.ClockTime(x.At)
			}
			ops.Row("", "", what, "", "", render.ResultText(x.Reason), "")
		}
	}
	if err := ops.Flush(); err != nil {
		return err
	}
	for _, line := range render.WaitLines(s) {
		fmt.Fprintln(out, line)
	}
	return nil
}

// printPolicy prints a rollout's versions, outcome and policy.
func printPolicy(out io.Writer, s *api.RolloutStatus) error {
	r, p := s.Rollout, s.Rollout.Policy
	facts := term.NewColumns(out)
	row := func(name, format string, args ...any) { facts.Row(name, fmt.Sprintf(format, args...)) }
	row("rollout", "%s, release %d", r.Id, r.Release)
	row("versions", "%s -> %s", cmp.Or(r.FromVersion, "(nothing)"), r.ToVersion)
	if change := render.SourceChange(s.FromSource, s.ToSource, "->"); change != "" {
		row("source", "%s", change)
	}
	row("outcome", "%s", strings.TrimSuffix(render.RolloutState(r)+": "+r.Reason, ": "))
	row("started", "%s (%s ago)", render.ClockTime(r.CreatedAt), cli.Ago(r.CreatedAt))
	strategy := cmp.Or(p.GetStrategy(), rollout.Library)
	if r.Plain {
		strategy = "none, as this is a rollback"
	}
	if r.Hurried {
		strategy += "; waits are skipped"
	}
	row("strategy", "%s", strategy)
	if p.GetParamsJson() != "" {
		row("params", "%s", render.Params(p.ParamsJson))
	} else {
		parallelism := cmp.Or(p.GetParallelism(), "1")
		if spec.LetsBatchesGrow(p) {
			parallelism = "automatic"
		}
		row("params", "parallelism %s, delay %s, order %s, monitor %s, max_failure_ratio %g, on_failure %s",
			parallelism, span.Format(p.GetDelay().AsDuration()), p.GetOrder(),
			span.Format(p.GetMonitor().AsDuration()), p.GetMaxFailureRatio(), p.GetOnFailure())
	}
	row("bounds", "min_available %s, max_surge %s, deadline %s", cmp.Or(p.GetMinAvailable(), "all but a batch"),
		cmp.Or(p.GetMaxSurge(), "100%"), cmp.Or(render.ClockTime(r.Deadline), "none"))
	if len(p.GetBefore())+len(p.GetAfter()) > 0 {
		row("jobs", "before: %s; after: %s", cmp.Or(strings.Join(p.Before, ", "), "none"),
			cmp.Or(strings.Join(p.After, ", "), "none"))
	}
	row("slots", "%s", render.SlotCounts(s))
	return facts.Flush()
}
