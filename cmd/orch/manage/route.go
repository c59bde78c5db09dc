package manage

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

func routeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "route", Short: "Inspect routes and their certificates, and configure CAs",
		Long: `A route sends the requests for a hostname to a service. Playbooks declare routes
(` + "`orch doc route`" + `). The cluster obtains and renews their certificates.`,
	}
	cmd.AddCommand(routeLs(), routeInspect(), routeRetry(), routeRenew(), routeRoot(), routeSettings(), routeCheck(),
		routeMaintenance())
	return cmd
}

func fetchRoutes(ctx context.Context, client clients.Cluster, _ []string) ([]*api.RouteStatus, error) {
	r, err := clients.Call(ctx, client.ListRoutes, &api.ListRoutesRequest{})
	return r.GetRoutes(), err
}

func routeLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List routes, their services and certificates", Args: cli.Exactly()}
	return clients.ListCommand(cmd, fetchRoutes, func(all []*api.RouteStatus) *cli.Table {
		t := &cli.Table{Header: []string{"HOST", "PATH", "SERVICE", "CERTIFICATE", "ISSUER", "RENEWS"}, Wide: 4}
		hasProblems := slices.ContainsFunc(all, func(r *api.RouteStatus) bool { return r.Problem != "" })
		if hasProblems {
			t.Header, t.Wide = slices.Insert(t.Header, t.Wide, "PROBLEM"), t.Wide+1
		}
		for _, r := range all {
			service := r.Service
			if r.Redirect != "" {
				service = "redirected to " + r.Redirect
			}
			if r.HandOver != "" {
				service += " (" + r.HandOver + ")"
			}
			if r.Maintenance != nil {
				service += " (in maintenance)"
			}
			row := []string{r.Host, r.Path, service, render.Certificate(r)}
			if hasProblems {
				row = append(row, r.Problem)
			}
			t.Add(append(row, r.Certificate.GetIssuer(), render.Day(r.Certificate.GetRenewsAt()))...)
		}
		return t
	})
}

func routeInspect() *cobra.Command {
	return &cobra.Command{
		Use: "inspect HOST", Short: "Print a hostname's routes as JSON", Args: cli.Exactly("a hostname"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			all, err := fetchRoutes(cmd.Context(), client, nil)
			if err != nil {
				return err
			}
			all = slices.DeleteFunc(all, func(r *api.RouteStatus) bool { return !strings.EqualFold(r.Host, args[0]) })
			if len(all) == 0 {
				return fmt.Errorf("there is no route for %q; `orch route ls` lists them", args[0])
			}
			return cli.PrintMessages(cmd, all)
		}),
	}
}

func routeRetry() *cobra.Command {
	return &cobra.Command{
		Use: "retry HOST", Short: "Request a certificate now, despite earlier failures",
		Args: cli.Exactly("a hostname"),
		Long: `Request a hostname's certificate now instead of waiting for the next retry. CAs
limit failed attempts, so first fix the cause, which ` + "`orch route ls`" + ` shows.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			_, err := clients.Call(cmd.Context(), client.RetryRoute, &api.RetryRouteRequest{Host: args[0]})
			return cli.Report(cmd, err, "Requesting the certificate for %s again: `orch route ls` shows the result.",
				args[0])
		}),
	}
}

func routeRenew() *cobra.Command {
	return &cobra.Command{
		Use: "renew HOST", Short: "Replace a certificate and its key now", Args: cli.Exactly("a hostname"),
		Long: `Replace the certificate of a hostname and its key now, for instance because the
key was exposed. The old certificate stays in use until the new one is issued.
Expiring certificates are renewed automatically.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			_, err := clients.Call(cmd.Context(), client.RenewRoute, &api.RenewRouteRequest{Host: args[0]})
			return cli.Report(cmd, err,
				"Replacing the certificate for %s: `orch route ls` shows the result.", args[0])
		}),
	}
}

func routeRoot() *cobra.Command {
	return &cobra.Command{
		Use: "root", Short: "Print the root certificate for tls = \"internal\"", Args: cli.Exactly(),
		Long: `Print the root certificate of the cluster's own CA for hostnames, as PEM.
Clients have to trust it to open routes with tls = "internal".`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
			r, err := clients.Call(cmd.Context(), client.GetRouteSettings, &api.GetRouteSettingsRequest{})
			if err != nil {
				return err
			}
			for _, i := range r.Issuers {
				if i.Id == api.TLSInternal {
					return pem.Encode(cmd.OutOrStdout(), &pem.Block{Type: "CERTIFICATE", Bytes: i.Certificate})
				}
			}
			return errors.New(
				"the cluster has no CA for hostnames yet: it is created for the first route with tls = \"internal\"")
		}),
	}
}
