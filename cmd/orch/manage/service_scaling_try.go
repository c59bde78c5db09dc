package manage

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/control/scale"
	"orch/engine/simulate"
	"orch/engine/spec"
	"orch/playbooks/eval"
)

// tryFlags are the flags of `orch service scaling --try`.
type tryFlags struct {
	playbook string
	params   language.ParamFlags
	capacity float64
	start    time.Duration
}

func (f *tryFlags) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.playbook, "try", "", "replay the recorded load against this `playbook`")
	cmd.Flags().Float64Var(&f.capacity, "capacity", 0, "`rate` of requests per second that one task can handle")
	cmd.Flags().DurationVar(&f.start, "start", 0, "`time` until a new task is ready")
	f.params.Flags(cmd)
}

// check returns a usage error for flags that are invalid, or would have no effect.
func (f *tryFlags) check(cmd *cobra.Command) error {
	isSet := cmd.Flags().Changed
	for _, name := range []string{"capacity", "start", "set", "params", "env"} {
		if isSet(name) && !isSet("try") {
			return cli.Exit(2, fmt.Sprintf("orch: --%s only applies to a replay: add --try PLAYBOOK", name))
		}
	}
	isValidCapacity := f.capacity > 0 && !math.IsInf(f.capacity, 0) // also false for NaN
	switch {
	case isSet("try") && f.playbook == "":
		return cli.Exit(2, "orch: --try needs a playbook, such as shop.star")
	case isSet("capacity") && !isValidCapacity:
		return cli.Exit(2, "orch: --capacity: write a number of requests per second above 0, such as 100")
	case isSet("start") && f.start <= 0:
		return cli.Exit(2, "orch: --start: write a duration above 0, such as 30s")
	}
	return nil
}

// run replays the recorded load of a service against the playbook, and prints the result.
func (f *tryFlags) run(cmd *cobra.Command, id, output string) error {
	playbook, err := f.params.Evaluate(cmd, f.playbook)
	if err != nil {
		return err
	}
	svc, err := f.serviceIn(playbook.Spec, id)
	if err != nil {
		return err
	}
	r, err := getScaling(cmd, &api.GetScalingRequest{Service: id, History: true})
	if err != nil {
		return err
	}
	worker := &eval.Worker{}
	defer worker.Close()
	defer context.AfterFunc(cmd.Context(), func() { worker.Close() })() // an interrupt ends the replay
	tried, err := simulate.Replay{
		Policy: scale.Policy{
			Service: id, Spec: svc.Autoscale, Bundle: playbook.Bundle, ParamsJSON: playbook.ParamsJSON,
		},
		Spec: svc, Strategy: worker, Load: r.Load, Values: r.Values, Capacity: f.capacity, Start: f.start,
	}.Run()
	if err != nil {
		return cmp.Or(cmd.Context().Err(), err)
	}
	t := trial{id: id, flags: f, deployed: r, spec: svc.Autoscale, recorded: simulate.Recorded(r.Load), tried: tried}
	if output == "json" {
		return t.printJSON(cmd)
	}
	return t.print(cmd.OutOrStdout())
}

// serviceIn returns the service of a playbook that has the name in id. The stack may have another name, as a preview's
// does.
func (f *tryFlags) serviceIn(stack *api.StackSpec, id string) (*api.ServiceSpec, error) {
	_, name := spec.SplitServiceID(id)
	switch svc := spec.Find(stack.Services, name); {
	case svc == nil:
		names := cli.Texts(stack.Services, (*api.ServiceSpec).GetName)
		slices.Sort(names)
		return nil, cli.Exit(2, fmt.Sprintf("orch: %s has no service %q to try; its services are: %s",
			f.playbook, name, cmp.Or(strings.Join(names, ", "), "none")))
	case svc.Autoscale == nil:
		return nil, cli.Exit(2, fmt.Sprintf("orch: %s: service %q has no autoscale to try: set "+
			"`replicas = autoscale(...)`; see `orch doc autoscale`", cmp.Or(svc.Origin, f.playbook), name))
	default:
		return svc, nil
	}
}
