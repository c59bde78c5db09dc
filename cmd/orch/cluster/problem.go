package cluster

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/internal/shellwords"
)

func problemCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "problem", Short: "Acknowledge problems that orch doctor finds"}
	cmd.AddCommand(problemAcknowledge(), problemWithdraw())
	return cmd
}

// codeAndSubject accepts the arguments that name a problem. One of the whole cluster has no subject.
var codeAndSubject = cobra.MatchAll(cli.AtLeastOne("CODE"), cli.UpTo(2))

func problemAcknowledge() *cobra.Command {
	var reason string
	var duration cli.Span
	cmd := &cobra.Command{
		Use: "acknowledge CODE [SUBJECT]", Aliases: []string{"ack"}, Args: codeAndSubject,
		Short: "Keep a known problem from failing orch doctor",
		Long: `Acknowledge a problem. It stays listed, with your name and reason, but no longer
makes orch doctor exit with 1, and isn't repeated in webhooks. Doctor prints
this command with the problem's code and subject.

The problem counts again if it changes, as when another release fails, if it
gets worse, or if it ends and comes back. --for also sets a time limit.

Its present consequences in the same stack are acknowledged with it. You can
acknowledge the problems of stacks that you may deploy. All others, such as a
node's, need an admin.`,
		Example: `  orch problem acknowledge release_failed shop --reason "the fix is in review"
  orch problem acknowledge node_down n3 --for 2d --reason "new disk ordered"`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			if reason == "" {
				return errors.New("say why the problem can wait with --reason TEXT")
			}
			request := &api.AcknowledgeProblemRequest{Code: args[0], Subject: subjectArg(args), Comment: reason}
			if cmd.Flags().Changed("for") {
				request.Duration = durationpb.New(time.Duration(duration))
			}
			r, err := clients.Call(cmd.Context(), client.AcknowledgeProblem, request)
			if err != nil {
				return err
			}
			out := cmd.OutOrStdout()
			for _, a := range r.Acknowledgements {
				fmt.Fprintf(out, "Acknowledged %s %s.\n", problemArgs(a.Code, a.Subject), problem.Until(a))
			}
			if len(r.Remaining) > 0 {
				fmt.Fprintln(out, "These problems still count, each with what `orch doctor` lists below it,\n"+
					"until they are acknowledged too:")
			}
			for _, p := range r.Remaining {
				fmt.Fprintf(out, "    %s\n", problemArgs(p.Code, p.Subject))
			}
			return nil
		}),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "why the problem can wait (required)")
	cmd.Flags().Var(&duration, "for", "time limit, such as 4h or 7d")
	return cmd
}

func problemWithdraw() *cobra.Command {
	return &cobra.Command{
		Use: "withdraw CODE [SUBJECT]", Short: "Withdraw the acknowledgement of a problem", Args: codeAndSubject,
		Long: `Withdraw an acknowledgement. The problem counts again, and so do the
consequences that were acknowledged with it.`,
		Example: "  orch problem withdraw release_failed shop",
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			request := &api.WithdrawAcknowledgementRequest{Code: args[0], Subject: subjectArg(args)}
			r, err := clients.Call(cmd.Context(), client.WithdrawAcknowledgement, request)
			for _, a := range r.GetAcknowledgements() {
				fmt.Fprintf(cmd.OutOrStdout(), "Withdrew the acknowledgement of %s.\n", problemArgs(a.Code, a.Subject))
			}
			return err
		}),
	}
}

// subjectArg returns the optional argument after the code.
func subjectArg(args []string) string { return strings.Join(args[1:], "") }

// problemArgs returns the arguments that name a problem, ready to be pasted into a shell.
func problemArgs(code, subject string) string {
	if subject == "" {
		return term.Line(code)
	}
	return term.Line(code + " " + shellwords.Quote(subject))
}
