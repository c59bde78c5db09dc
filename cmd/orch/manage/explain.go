package manage

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
)

func explainCommand() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "explain STACK/SERVICE[.SLOT] | TASK", Short: "Explain why a service or task isn't running",
		Long: `Explain why a service, slot or task isn't running. The report shows the
service's health and last change, what it is waiting for, its dependencies, each
attempt with its exit code, and the last output of the latest failed attempt.
For an unscheduled task, it also shows why each node can't run it, and what
would let it start.`,
		Example: "  orch explain shop/web\n  orch explain shop/web.2",
		Args:    cli.Exactly("a service, a slot or a task"),
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		if err := cli.CheckOutput(output, "text", "json"); err != nil {
			return err
		}
		r, err := clients.Call(cmd.Context(), client.Explain, &api.ExplainRequest{Id: args[0]})
		if err != nil {
			return err
		}
		if output == "json" {
			return cli.PrintMessage(cmd, r)
		}
		out := cmd.OutOrStdout()
		if err := printExplanation(out, r); err != nil {
			return err
		}
		for _, slot := range r.Slots {
			if t := failedTask(r.Status, slot, args[0]); t != nil {
				render.PrintLastOutput(cmd.Context(), out, client, t)
				break // mostly, all fail for the same reason
			}
		}
		return nil
	})
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	return cmd
}

// printServiceState prints the state of a service, with its health, its change and its problems.
func printServiceState(out io.Writer, e *api.Explanation) {
	s := e.Status
	fmt.Fprintf(out, "%s %s: %d of %d tasks are ready\n", e.Service, statePredicate(s), s.Ready, s.Want)

	v := verdict.OfService(nil, s)
	whyHealth := v.Health.Cause.GetText()
	whyChange := v.Change.Cause.GetText()
	remark := strings.TrimSpace(render.ComposeHint(s, whyHealth+whyChange))
	if whyHealth == "" && whyChange == "" {
		remark = s.Reason // such as the time of a job's next run
	}
	whyHealth = verdict.WithClosedRoutes(whyHealth, s)
	// The other parts of the warning are the cause of its health, or among the problems below.
	lines := []string{
		render.HealthLine(v, whyHealth), render.ChangeLine(v, whyChange), remark, status.OtherWarning(s),
	}
	for _, line := range lines {
		if line != "" {
			fmt.Fprintln(out, "  "+term.Line(line))
		}
	}
	for _, p := range s.Problems {
		fmt.Fprintf(out, "  %s\n      %s\n", term.Line(p.Text), term.Line(p.Advice))
	}
}

// statePredicate returns the state of a service as it reads after the service's name.
func statePredicate(s *api.ServiceStatus) string {
	state := verdict.ServiceState(nil, s)
	switch {
	// The rollout was itself a rollback, which has failed and been undone.
	case state == api.OutcomeRolledBack && render.IsOperatorRollback(s.Rollout):
		return "could not be rolled back"
	case state == s.Rollout.GetOutcome():
		return phrase.Outcome(state)
	}
	return "is " + state
}

func printExplanation(out io.Writer, e *api.Explanation) error {
	printServiceState(out, e)
	if len(e.Dependencies) > 0 {
		fmt.Fprintln(out)
		columns := term.NewColumns(out)
		columns.Row("  DEPENDS ON", "CONDITION", "MET")
		for _, d := range e.Dependencies {
			met := "yes"
			if d.Missing != "" {
				met = "no: " + d.Missing
			}
			condition := d.Condition
			if d.Role != "" {
				condition += " as " + d.Role
			}
			columns.Row("  "+d.Service, condition, met)
		}
		if err := columns.Flush(); err != nil {
			return err
		}
	}
	for _, slot := range e.Slots {
		if err := printSlot(out, slot); err != nil {
			return err
		}
	}
	if e.More > 0 {
		fmt.Fprintf(out, "\n%d more aren't ready: `orch ps %s` lists them\n", e.More, e.Service)
	}
	if e.Advice != "" {
		fmt.Fprintf(out, "\nTo let it start: %s\n", term.Line(e.Advice))
	}
	return nil
}

func printSlot(out io.Writer, slot *api.SlotExplanation) error {
	fmt.Fprintf(out, "\n%s: %s\n", slot.Id, term.Line(cmp.Or(slot.Reason, "ready")))
	if len(slot.Tasks) > 0 {
		columns := term.NewColumns(out)
		columns.Row("  ATTEMPT", "STATE", "NODE", "FOR", "EXIT CODE", "WHY")
		for _, t := range slot.Tasks {
			node := cmp.Or(slot.NodeNames[t.NodeId], "-")
			columns.Row("  #"+strconv.FormatUint(t.Attempt, 10), api.Summarize(t, node, "").State, node,
				cli.Ago(t.Status.GetStateSince()), render.ExitCode(t), api.TaskReason(t))
		}
		if err := columns.Flush(); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(slot.Nodes, func(n *api.NodeFit) bool { return len(n.Reasons) > 0 }) {
		return nil
	}
	columns := term.NewColumns(out)
	columns.Row("  NODE", "CAN RUN IT")
	for _, n := range slot.Nodes {
		text := "yes"
		if len(n.Reasons) > 0 {
			text = "no: " + strings.Join(n.Reasons, ", ")
		}
		columns.Row("  "+n.Node, text)
	}
	return columns.Flush()
}

// failedTask returns the newest attempt of a slot that failed after its start, or that runs and isn't ready, or nil.
// It skips those of past releases, unless the user has asked about that very task.
func failedTask(svc *api.ServiceStatus, slot *api.SlotExplanation, askedID string) *api.Task {
	return cli.First(slot.Tasks, func(t *api.Task) bool {
		s := t.Status
		hasFailed := s.GetStartedAt() != nil && !s.Ready && s.State != api.TaskState_TASK_STATE_STOPPED
		return hasFailed && (t.Id == askedID || !isOfPastRelease(svc, t))
	})
}

// isOfPastRelease reports whether a task has ended with a version that says nothing about its service any more.
func isOfPastRelease(svc *api.ServiceStatus, t *api.Task) bool {
	hasEnded := t.Status.GetState() >= api.TaskState_TASK_STATE_COMPLETE
	if !hasEnded || t.Version == svc.Version {
		return false
	}
	// The service may have left that version because of this very failure.
	isRollingBack := svc.Rollout.GetPhase() == api.PhaseRollback && svc.Rollout.Outcome == ""
	return !isRollingBack && !verdict.OfService(nil, svc).NeedsOperator()
}
