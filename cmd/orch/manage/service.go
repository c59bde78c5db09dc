package manage

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/orch/deploy"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/verdict"
)

func serviceCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "service", Short: "Create, inspect, change, scale and restart services"}
	cmd.AddCommand(deploy.ServiceCreate(), serviceUpdate(), serviceSet(), serviceLs(), servicePs(), serviceInspect(),
		serviceScale(), serviceScaling(), serviceRestart(), serviceRollback(), serviceRm(), serviceLogs())
	return cmd
}

func serviceLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls [STACK]", Short: "List services", Args: cli.UpTo(1)}
	fetch := func(ctx context.Context, client clients.Cluster, args []string) ([]*api.StackStatus, error) {
		request := &api.ListServicesRequest{Stack: strings.Join(args, "")}
		r, err := clients.Call(ctx, client.ListServices, request)
		return r.GetStacks(), err
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.StackStatus) *cli.Table {
		t := &cli.Table{Wide: 7, Header: []string{
			"SERVICE", "MODE", "READY", "STATE", "IMAGE", "PORTS", "WHY", "DIGEST", "VERSION", "RELEASE",
		}}
		autoscale := slices.ContainsFunc(all, hasAutoscale)
		if autoscale {
			t.Header, t.Wide = slices.Insert(t.Header, 6, "AUTOSCALE"), t.Wide+1
		}
		for _, stack := range all {
			for _, s := range stack.Services {
				ports := slices.Clone(s.Urls)
				for _, p := range s.Ports {
					ports = append(ports, fmt.Sprintf("%d->%d", p.Publish, p.Target))
				}
				_, digest, _ := strings.Cut(s.Image, "@sha256:")
				row := []string{
					stack.Stack + "/" + s.Name, s.Mode, fmt.Sprintf("%d/%d", s.Ready, s.Want),
					verdict.ServiceState(stack, s), spec.ShortImage(s.Image), strings.Join(ports, " "),
					render.ServiceWhy(stack, s), cli.ShortID(digest), s.Version, strconv.FormatUint(s.Release, 10),
				}
				if autoscale {
					row = slices.Insert(row, 6, autoscaleCell(s))
				}
				t.Add(row...)
			}
		}
		return t
	})
}

func serviceInspect() *cobra.Command {
	return &cobra.Command{
		Use: "inspect STACK/SERVICE", Short: "Print the full state of a service as JSON", Args: cli.ServiceArg,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			request := &api.InspectServiceRequest{Service: args[0]}
			r, err := clients.Call(cmd.Context(), client.InspectService, request)
			if err != nil {
				return err
			}
			return cli.PrintMessages(cmd, []*api.InspectServiceResponse{r})
		}),
	}
}
