package manage

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

func rolloutCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "rollout", Short: "Inspect and control rollouts",
		Long: `A rollout updates a service from one version to another in steps (ops). The
steps are chosen by its strategy, a function from the playbook or the library. A
rollout can be watched, paused and aborted, and survives the loss of an engine.

An outcome is one of:
  succeeded       all slots run the new version and became healthy
  rolled_back     it failed or was aborted; the old version runs again
  paused          by on_failure = "pause" or an operator; resume or abort it
  failed          it failed and was left as it is; retry it, or deploy again
  needs_operator  the strategy itself failed; the service keeps running; abort it
  superseded      a newer release replaced it`,
	}
	cmd.AddCommand(rolloutLs(), rolloutWatch(), rolloutInspect(), rolloutPromote(),
		rolloutSignal("pause", "Pause a rollout",
			"Steps in progress complete; no new step starts until `resume`."),
		rolloutSignal("resume", "Continue a paused rollout",
			"Continue a paused rollout. A failed rollout restarts from its first step."),
		rolloutSignal("abort", "Roll a rollout back",
			"Return to the previous version using the service's rollback policy, without the\nstrategy. The release "+
				"that the rollout is part of is rolled back with it."),
		rolloutSignal("retry", "Restart a rollout from the first step",
			"Restart a rollout that was paused, has failed or needs an operator. Tasks that\n"+
				"already run the new version are not restarted."),
		rolloutNamedSignal())
	return cmd
}

func rolloutLs() *cobra.Command {
	cmd := &cobra.Command{
		Use: "ls [STACK]", Short: "List each service's latest rollout and its status", Args: cli.UpTo(1),
	}
	services := map[string]*api.ServiceStatus{} // by id
	fetch := func(ctx context.Context, client clients.Cluster, args []string) ([]*api.Rollout, error) {
		request := &api.ListServicesRequest{Stack: strings.Join(args, "")}
		r, err := clients.Call(ctx, client.ListServices, request)
		if err != nil {
			return nil, err
		}
		var all []*api.Rollout
		for _, stack := range r.Stacks {
			for _, s := range stack.Services {
				if s.Rollout != nil {
					all = append(all, s.Rollout)
					services[s.Rollout.ServiceId] = s
				}
			}
		}
		return all, nil
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.Rollout) *cli.Table {
		t := &cli.Table{Wide: 8, Header: []string{
			"SERVICE", "RELEASE", "FROM", "TO", "OUTCOME", "OPS", "AGE", "WHY", "FOR", "UNTIL", "STRATEGY",
		}}
		for _, r := range all {
			why := r.Reason
			since := r.EndedAt
			var until *timestamppb.Timestamp
			if r.Outcome == "" {
				s := services[r.ServiceId]
				why = s.Reason
				since = s.Since
				until = s.Deadline
			}
			t.Add(r.ServiceId, strconv.FormatUint(r.Release, 10), cmp.Or(r.FromVersion, "-"), r.ToVersion,
				render.RolloutState(r), strconv.Itoa(len(r.Journal)), cli.Ago(r.CreatedAt), why, cli.Ago(since),
				render.ClockTime(until), render.StrategyName(r))
		}
		return t
	})
}

func rolloutWatch() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "watch STACK/SERVICE", Short: "Follow a service's rollout until it ends",
		Long: `Show the ops of a rollout, its slots, what it is waiting for and what you can do
about it, until it ends. Exits with 0 if the rollout succeeded; otherwise it
prints the reason and exits with 1. Ctrl-C stops watching and exits with 0; it
doesn't affect the rollout.`,
		Args: cli.ServiceArg,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			return render.WatchRollout(cmd, client, args[0], output)
		}),
	}
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text, or json for one line per change")
	return cmd
}

// rolloutSignal returns the command that sends a signal of the same name.
func rolloutSignal(name, short, long string) *cobra.Command {
	return &cobra.Command{
		Use: name + " STACK/SERVICE", Short: short, Long: long, Args: cli.ServiceArg,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			return sendSignal(cmd, client, args[0], name)
		}),
	}
}

func rolloutPromote() *cobra.Command {
	var full bool
	cmd := &cobra.Command{
		Use: "promote STACK/SERVICE", Short: "Continue a rollout that is waiting for promotion", Args: cli.ServiceArg,
		Long: `Send the signal that r.wait_signal("promote") waits for.

With --full, the rollout skips all of its remaining bake times, pauses, analyses
and signals, for example for a hotfix. New tasks still have to become ready, and
jobs still run.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			if !full {
				return sendSignal(cmd, client, args[0], api.SignalPromote)
			}
			request := &api.SignalRolloutRequest{Service: args[0], Signal: api.SignalPromote, Full: true}
			r, err := clients.Call(cmd.Context(), client.SignalRollout, request)
			if err == nil && !r.Full {
				return errors.New("the rollout was promoted by one step only, because the cluster is too old for " +
					"--full; upgrade it with `orch bootstrap`")
			}
			return cli.Report(cmd, err, "The rollout of %s skips its remaining waits: `orch rollout watch %[1]s` "+
				"follows it.", args[0])
		}),
	}
	cmd.Flags().BoolVar(&full, "full", false, "skip all remaining waits")
	return cmd
}

func rolloutNamedSignal() *cobra.Command {
	return &cobra.Command{
		Use: "signal STACK/SERVICE NAME", Short: "Send a named signal to a rollout's strategy",
		Args: cobra.MatchAll(cli.Exactly("a service, STACK/SERVICE", "a signal's name"), cli.ServiceFirst),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			return sendSignal(cmd, client, args[0], args[1])
		}),
	}
}

func sendSignal(cmd *cobra.Command, client clients.Cluster, service, name string) error {
	request := &api.SignalRolloutRequest{Service: service, Signal: name}
	_, err := clients.Call(cmd.Context(), client.SignalRollout, request)
	return cli.Report(cmd, err, "Sent %s to the rollout of %s: `orch rollout watch %s` follows it.",
		name, service, service)
}
