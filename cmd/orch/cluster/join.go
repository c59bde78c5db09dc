package cluster

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enginepool"
	"orch/engine/security/ca"
)

func joinCommand() *cobra.Command {
	o := &hostOptions{}
	var token string
	cmd := &cobra.Command{
		Use: "join --token TOKEN HOST[:PORT]...", Short: "Join this host to a cluster",
		Args: cli.AtLeastOne("the address of an engine"),
		Long: `Join this host to the cluster whose engines have the given addresses (one is
enough), and start its daemon in the background. The token, which
` + "`orch cluster token`" + ` prints, determines whether the host becomes an engine or a
worker, and authenticates the engine.

As root on a host with systemd, it also installs orch.service, which starts orch
at boot.`,
		Example: "  orch join --token ORCH-1-worker-… 10.0.0.11",
		RunE: func(cmd *cobra.Command, args []string) error {
			token = cmp.Or(token, os.Getenv("ORCH_JOIN_TOKEN"))
			if token == "" {
				return cli.Exit(2, "orch: `orch join` needs a token: `orch cluster token worker` (or engine) on an "+
					"engine's host prints the whole command")
			}
			t, err := ca.ParseToken(token)
			if err != nil {
				return cli.Exit(2, "orch: "+err.Error())
			}
			for i := range args {
				args[i] = withPort(args[i])
			}
			if err := o.complete(args[0]); err != nil {
				return err
			}
			var m *api.Membership
			err = o.start(cmd, func(f *datadir.Folder) error {
				var err error
				m, err = o.join(cmd.Context(), f, t, args)
				return err
			})
			if err != nil || o.foreground {
				return err
			}
			fmt.Fprintf(cmd.OutOrStdout(), "This host is node %q, %s, of cluster %q.\n",
				m.Name, aRole(m.Role), m.ClusterName)
			if m.Role == string(ca.Engine) {
				if client, _, err := clients.ConnectLocal(cmd.Context()); err == nil {
					printQuorum(cmd.Context(), cmd.OutOrStdout(), client)
				}
			}
			return nil
		},
	}
	o.flags(cmd)
	cmd.Flags().StringVar(&token, "token", "", "join `token` (default $ORCH_JOIN_TOKEN, which `ps` doesn't show)")
	return local.LinuxOnly(cmd)
}

// join requests the membership of this host from the engines and saves it.
func (o *hostOptions) join(
	ctx context.Context, f *datadir.Folder, t ca.Token, addresses []string,
) (*api.Membership, error) {
	keys, err := f.Keys()
	if err != nil {
		return nil, err
	}
	csr, err := ca.Request(keys.Node)
	if err != nil {
		return nil, err
	}
	h := enginepool.New(func() []string { return addresses }, ca.JoinClient(t.CA))
	defer h.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	engines := apiconnect.NewNodeServiceClient(h, enginepool.URL, connect.WithGRPC())
	r, err := clients.Call(ctx, engines.Join, &api.JoinRequest{
		Token: t.String(), Csr: csr, NodeId: f.ID, Name: o.name, EngineAddress: o.advertise, Version: cli.Version,
	})
	if connect.CodeOf(err) == connect.CodeUnavailable && connect.IsWireError(err) { // an engine answers, no leader does
		return nil, fmt.Errorf("cannot join: %s\n  bring back a majority of the engines; if they are lost for good, "+
			"run `orch cluster recover` on one that is left", clients.Explain(err))
	}
	if err != nil {
		return nil, fmt.Errorf("cannot join: %s", clients.Explain(err))
	}
	return r, f.SetMembership(r)
}
