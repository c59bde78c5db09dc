package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/web"
	"orch/cmd/orch/deploy"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// uiStack is the stack that serves the web UI.
const uiStack = "orch-ui"

const uiPlaybook = `"""The cluster's page, from "orch cluster ui on". It has no rights of its own."""

stack(%[1]q, services = [service(
    "page",
    command = ["/proc/self/exe", "cluster", "ui", "serve", "%[2]d", %[3]q],  # the node's orch
    env = {"ORCH_LOGIN": %[4]q},
    constraints = ["node.role == engine"],
    reschedule_after = "30s",  # browsers have to log in again when it moves
    ports = [%[2]d],
    routes = [route(%[5]q, tls = %[6]q)],
    health = health.tcp(port = %[2]d),
    update = rollout(order = "stop-first", monitor = "1s"),
)])
`

func clusterUI() *cobra.Command {
	cmd := &cobra.Command{
		Use: "ui", Short: "Serve the web UI to all operators",
		Long: `Serve the web UI (see ` + "`orch ui`" + `) over HTTPS at a hostname. Operators log in with
their account (` + "`orch cluster login`" + `) or a one-time link, and act with their own
permissions.`,
	}
	cmd.AddCommand(uiOn(), uiLink(), uiOff(), uiServe())
	return cmd
}

func uiOn() *cobra.Command {
	route, port := &api.RouteSpec{Path: "/"}, uint16(0)
	cmd := &cobra.Command{
		Use: "on HOST", Short: "Serve the web UI at a hostname", Args: cli.Exactly("a hostname"),
		Long: "Deploy the web UI as the stack " + uiStack + `, with a route that every node serves.
Run this again after the provider or the addresses of the engines have changed.`,
		Example: "  orch cluster ui on orch.example.com",
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		route.Host = strings.ToLower(args[0])
		if route.Tls != api.TLSAcme && route.Tls != api.TLSInternal {
			return cli.Exit(2, fmt.Sprintf("orch: --tls %s: want acme or internal", route.Tls))
		}
		if strings.ContainsAny(route.Host, ":/*") {
			return cli.Exit(2, fmt.Sprintf("orch: %q is not a hostname such as orch.example.com", args[0]))
		}
		login, err := clients.Call(cmd.Context(), client.GetLogin, &api.GetLoginRequest{})
		if err != nil {
			return err
		}
		routes, err := clients.Call(cmd.Context(), client.GetRouteSettings, &api.GetRouteSettingsRequest{})
		if err != nil {
			return err
		}
		httpPort, httpsPort := state.PublicPorts(routes.Settings)
		address := strings.TrimSuffix(spec.RouteURL(route, httpPort, httpsPort), "/")
		next := "`orch cluster ui link` prints a link to log in"
		if login.Settings != nil {
			login.Settings.Roles = nil // only the engines need them
			next = "your provider has to allow the redirect URI " + address + web.CallbackPath
		}
		info, err := json.Marshal(json.RawMessage(protojson.Format(login))) // without its random spaces
		if err != nil {
			return err
		}
		text := fmt.Sprintf(uiPlaybook, uiStack, port, address, info, route.Host, route.Tls)
		return cli.Report(cmd, deploy.Generated(cmd, uiStack, text), "The web UI is at %s; %s", address, next)
	})
	cmd.Flags().StringVar(&route.Tls, "tls", api.TLSAcme, "`source` of the certificate: acme or internal")
	cmd.Flags().Uint16Var(&port, "port", 4750, "`port` on 127.0.0.1 of the engine that runs it")
	return cmd
}

func uiLink() *cobra.Command {
	return &cobra.Command{
		Use: "link [OPERATOR]", Short: "Print a one-time login link for the web UI", Args: cli.UpTo(1),
		Long: `Print a link that logs one browser in, with your permissions. An admin can
create one for another operator. The link has to be opened within 10 minutes,
and the login lasts for 12 hours.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			address, err := uiAddress(cmd, client)
			if err != nil {
				return err
			}
			request := &api.CreateLoginLinkRequest{Operator: strings.Join(args, "")}
			r, err := clients.Call(cmd.Context(), client.CreateLoginLink, request)
			if err == nil {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s/login?key=%s\n", address, r.Key)
			}
			return err
		}),
	}
}

// uiAddress returns the URL of the web UI.
func uiAddress(cmd *cobra.Command, client clients.Cluster) (string, error) {
	r, err := clients.Call(cmd.Context(), client.ListServices, &api.ListServicesRequest{})
	if err != nil {
		return "", err
	}
	for _, st := range r.Stacks {
		if st.Stack != uiStack || st.Removed {
			continue
		}
		if len(st.Services) > 0 && len(st.Services[0].Urls) > 0 {
			return strings.TrimSuffix(st.Services[0].Urls[0], "/"), nil
		}
	}
	return "", errors.New("the web UI is off: `orch cluster ui on HOST` turns it on")
}

func uiOff() *cobra.Command {
	return &cobra.Command{
		Use: "off", Short: "Stop serving the web UI and log out all browsers", Args: cli.Exactly(),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
			request := &api.SetStackRequest{Name: uiStack, Action: api.StackRemove}
			_, err := clients.Call(cmd.Context(), client.SetStack, request)
			if connect.CodeOf(err) == connect.CodeNotFound {
				err = nil
			}
			return cli.Report(cmd, err, "The web UI is off.")
		}),
	}
}
