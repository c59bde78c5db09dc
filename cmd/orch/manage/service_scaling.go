package manage

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

func serviceScaling() *cobra.Command {
	var output string
	var try tryFlags
	cmd := &cobra.Command{
		Use: "scaling STACK/SERVICE", Short: "Show a service's autoscaling, or try another policy",
		Args: cli.ServiceArg,
		Long: `Show how autoscale() sets the count of a service: its bounds and policy, the
current load, the count that the policy wants, and the last 50 changes with the
load that caused them. All figures are totals over the service's tasks.

--try replays the load of the last hour against the autoscale() of the service
with the same name in a playbook, and compares the result with what happened.
Nothing is deployed. The history restarts when a new leader is elected.

A replay uses the recorded requests, CPU time and probe values, and simulates
the queue. For that, it estimates from the history how many requests a task can
handle and how long it takes to start; --capacity and --start set these.`,
		Example: `  orch service scaling shop/web
  orch service scaling shop/web --try shop.star --set target=50
  orch service scaling shop/web --try shop.star --capacity 100 --start 30s`,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmp.Or(cli.CheckOutput(output, "text", "json"), try.check(cmd)); err != nil {
			return err
		}
		if try.playbook != "" {
			return try.run(cmd, args[0], output)
		}
		r, err := getScaling(cmd, &api.GetScalingRequest{Service: args[0]})
		switch {
		case err != nil:
			return err
		case output == "json":
			return cli.PrintMessage(cmd, r)
		}
		return printScaling(cmd.OutOrStdout(), args[0], r, time.Now())
	}
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	try.add(cmd)
	return cmd
}

func getScaling(cmd *cobra.Command, request *api.GetScalingRequest) (*api.GetScalingResponse, error) {
	client, err := clients.Connect(cmd.Context())
	if err != nil {
		return nil, err
	}
	return clients.Call(cmd.Context(), client.GetScaling, request)
}

// printScaling prints how the count of a service is decided now, and its changes.
func printScaling(out io.Writer, id string, r *api.GetScalingResponse, now time.Time) error {
	facts := term.NewColumns(out)
	facts.Row("service", id)
	facts.Row("bounds", render.Bounds(r.Spec))
	facts.Row("policy", cmp.Or(render.Policy(r.Spec), "none: it only sleeps and wakes"))
	switch count := r.Scale.GetCount(); {
	case r.Scale.GetPinned():
		facts.Row("count", render.PinnedText(id, count))
	case count == 0:
		facts.Row("count", "0, asleep")
	case r.Now == nil:
		facts.Row("count", fmt.Sprint(count))
	default:
		facts.Row("count", fmt.Sprintf("%d, %d ready", count, r.Now.Ready))
	}
	if l := r.Now; l == nil {
		facts.Row("load", "not measured yet")
	} else {
		facts.Row("load", fmt.Sprintf("%s requests/s, %.0f in flight, %.0f in the queue, %.2f CPUs",
			decimal(l.Requests), l.InFlight, l.Queue, l.Cpus))
	}
	for _, value := range probeValues(r.Now) {
		facts.Row("probe", value)
	}
	if r.Wish != nil {
		facts.Row("wish", strings.TrimSuffix(cli.Counted(int(*r.Wish), "task")+": "+r.Reason, ": "))
	} else if r.Reason != "" {
		facts.Row("wish", "none, as the policy fails: "+r.Reason)
	}
	if r.Held != "" {
		facts.Row("held", r.Held)
	}
	if r.SleepsAt != nil {
		left := max(r.SleepsAt.AsTime().Sub(now).Round(time.Second), time.Second)
		facts.Row("sleeps", fmt.Sprintf("in %s, at %s, if it stays unused",
			span.Format(left), render.ClockTime(r.SleepsAt)))
	}
	if err := facts.Flush(); err != nil {
		return err
	}
	if len(r.Scale.GetChanges()) == 0 {
		fmt.Fprintln(out, "\nThe count has not changed yet.")
		return nil
	}
	fmt.Fprintln(out)
	return printScaleChanges(out, r.Scale.Changes)
}

// printScaleChanges prints a table of changes, with the inputs of those that the policy has decided.
func printScaleChanges(out io.Writer, changes []*api.ScaleChange) error {
	table := term.NewColumns(out)
	table.Row("AT", "COUNT", "CAUSE", "WISH", "READY", "REQUESTS/S", "IN FLIGHT", "QUEUE", "CPUS", "WHY")
	for _, c := range changes {
		inputs := slices.Repeat([]string{"-"}, 6)
		if l := c.Load; l != nil {
			inputs = []string{
				fmt.Sprint(c.Wish), fmt.Sprint(l.Ready), decimal(l.Requests), fmt.Sprintf("%.0f", l.InFlight),
				fmt.Sprintf("%.0f", l.Queue), fmt.Sprintf("%.2f", l.Cpus),
			}
		}
		what := []string{render.ClockTime(c.At), fmt.Sprintf("%d -> %d", c.From, c.To), c.Kind}
		why := strings.Join(append([]string{phrase.Reason(c)}, probeValues(c.Load)...), "; ")
		table.Row(slices.Concat(what, inputs, []string{strings.TrimPrefix(why, "; ")})...)
	}
	return table.Flush()
}

// probeValues returns the probes of a policy with their values. l may be nil.
func probeValues(l *api.Load) (all []string) {
	for _, key := range slices.Sorted(maps.Keys(l.GetValues())) {
		all = append(all, key+" = "+strconv.FormatFloat(l.Values[key], 'g', 7, 64))
	}
	return all
}
