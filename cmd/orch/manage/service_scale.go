package manage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
)

func serviceScale() *cobra.Command {
	var timeout time.Duration
	var auto bool
	var accept []string
	cmd := &cobra.Command{
		Use: "scale STACK/SERVICE=REPLICAS...", Short: "Change the number of replicas of services",
		Long: `Change the number of replicas of services; no running task is restarted.
Services of one stack change together, as one release. The next ` + "`orch deploy`" + `
restores the playbook's replica counts, as ` + "`orch plan`" + ` shows.

For a service with autoscale(), this pins the count instead, from 0 up to its
max. That is not a release: the service neither scales nor sleeps, even after
` + "`orch deploy`" + ` or a rollback, until you unpin it with --auto.`,
		Example: `  orch service scale shop/web=5
  orch service scale shop/web=5 shop/db=2
  orch service scale shop/web --auto`,
		Args: func(cmd *cobra.Command, args []string) error {
			if auto {
				return cli.AtLeastOne("STACK/SERVICE")(cmd, args)
			}
			return cli.AtLeastOne("STACK/SERVICE=REPLICAS")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			requests, err := scaleRequests(args, auto)
			if err != nil {
				return err
			}
			return clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
				for _, request := range requests {
					request.Accept = accept
					if err := scaleStack(cmd, client, request, timeout); err != nil {
						return err
					}
				}
				return nil
			})(cmd, args)
		},
	}
	timeoutFlag(cmd, &timeout)
	cli.AcceptFlag(cmd, &accept, api.RiskEmptyData)
	cmd.Flags().BoolVar(&auto, "auto", false, "unpin the services, so that autoscale sets their counts")
	return cmd
}

// scaleRequests returns a request for each stack in arguments of the form STACK/SERVICE=REPLICAS or, with auto,
// STACK/SERVICE.
func scaleRequests(args []string, auto bool) ([]*api.ScaleServiceRequest, error) {
	var all []*api.ScaleServiceRequest
	byStack, seen := map[string]*api.ScaleServiceRequest{}, map[string]bool{}
	for _, arg := range args {
		id, count, hasCount := strings.Cut(arg, "=")
		n, err := strconv.ParseInt(count, 10, 32)
		switch {
		case auto && hasCount:
			return nil, cli.Exit(2, fmt.Sprintf(
				"orch: %q: --auto lets autoscale set the count; write `orch service scale %s --auto`", arg, id))
		case !auto && (err != nil || n < 0):
			return nil, cli.Exit(2, fmt.Sprintf("orch: %q: write STACK/SERVICE=REPLICAS, such as web/app=3", arg))
		}
		if err := cli.CheckServiceID(id); err != nil {
			return nil, err
		}
		if seen[id] {
			return nil, cli.Exit(2, fmt.Sprintf("orch: service %q is named twice", id))
		}
		seen[id] = true
		stack, _, _ := strings.Cut(id, "/")
		if request := byStack[stack]; request != nil {
			request.Also[id] = int32(n)
			continue
		}
		byStack[stack] = &api.ScaleServiceRequest{Service: id, Replicas: int32(n), Also: map[string]int32{}, Auto: auto}
		all = append(all, byStack[stack])
	}
	return all, nil
}

// scaleStack sends a request, and waits for the tasks.
func scaleStack(
	cmd *cobra.Command, client clients.Cluster, request *api.ScaleServiceRequest, timeout time.Duration,
) error {
	counts := maps.Clone(request.Also)
	counts[request.Service] = request.Replicas
	// The request pins or unpins the services with autoscale, and scales the others in a release.
	autoscaled, err := autoscaledOf(cmd.Context(), client, slices.Sorted(maps.Keys(counts)), request.Auto)
	if err != nil {
		return err
	}
	request.RefuseAbsent = !render.WaitsForAbsentNodes(cmd)
	r, err := clients.Call(cmd.Context(), client.ScaleService, request)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	if len(autoscaled) == 0 {
		return follow(cmd, client, r, timeout)
	}
	pins, progress := verdict.Pins{Services: autoscaled}, render.NewProgress(out, "text")
	progress.Place = cli.Place(cmd)
	if len(autoscaled) < len(counts) {
		// The pins get lines of their own below, so they are left out of the release's changes.
		r.Changes = slices.DeleteFunc(r.Changes, func(c *api.Change) bool {
			return autoscaled[c.Name] != nil && c.Effect == api.EffectInPlace && c.Kind == api.KindService
		})
		r.Changed = len(r.Changes) > 0
		pins.Release = r.Release
		progress.Release(r)
	}
	for _, name := range slices.Sorted(maps.Keys(autoscaled)) {
		switch id := spec.ServiceID(r.Stack, name); {
		case !request.Auto:
			fmt.Fprintf(out, "Service %s is %s.\n", id, render.PinnedText(id, counts[id]))
		case autoscaled[name].Status.GetPinned():
			fmt.Fprintf(out, "Service %s is no longer pinned.\n", id)
		default:
			fmt.Fprintf(out, "Service %s was not pinned.\n", id)
		}
	}
	if r.Stopped {
		return reportStopped(cmd, r.Stack)
	}
	goal := render.GoalOf(cmd, pins.Reached)
	limit := render.TimeoutOf(cmd, timeout)
	return render.WatchStack(cmd.Context(), client, r.Stack, pins.Release, goal, limit, progress)
}

// autoscaledOf returns the services with autoscale among ids, by name. With auto, any other one is an error: an engine
// from before autoscale would scale it to 0.
func autoscaledOf(
	ctx context.Context, client clients.Cluster, ids []string, auto bool,
) (map[string]*api.InspectServiceResponse, error) {
	all := map[string]*api.InspectServiceResponse{}
	for _, id := range ids {
		r, err := clients.Call(ctx, client.InspectService, &api.InspectServiceRequest{Service: id})
		switch {
		case err != nil:
			return nil, err
		case r.Service.GetSpec().GetAutoscale() != nil:
			all[r.Service.Name] = r
		case auto:
			return nil, fmt.Errorf("service %q has no autoscale: set `replicas = autoscale(...)` in its playbook, "+
				"or give it a count with `orch service scale %[1]s=REPLICAS`", id)
		}
	}
	return all, nil
}
