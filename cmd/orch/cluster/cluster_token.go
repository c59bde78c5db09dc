package cluster

import (
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/security/ca"
)

func clusterToken() *cobra.Command {
	var rotate, quiet bool
	valid := time.Hour
	cmd := &cobra.Command{
		Use: "token worker|engine", Short: "Create a join token for new hosts",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := cli.Exactly("a role: worker or engine")(cmd, args); err != nil {
				return err
			}
			if api.ParseRole(args[0]) == "" {
				return cli.Exit(2, fmt.Sprintf("orch: a token's role must be worker or engine, not %q", args[0]))
			}
			return nil
		},
		Long: `Create a join token and print the command to run on the new host. The cluster
only stores a hash of the token: it can't be printed again, but you can create
another.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		role := api.ParseRole(args[0])
		request := &api.CreateTokenRequest{Role: role, Valid: durationpb.New(valid), Rotate: rotate}
		r, err := clients.Call(cmd.Context(), client.CreateToken, request)
		if err != nil {
			return err
		}
		if quiet {
			fmt.Fprintln(cmd.OutOrStdout(), r.Token)
			return nil
		}
		fmt.Fprintln(cmd.OutOrStdout(), "To add "+aRole(role)+", "+strings.TrimSpace(joinText(r)))
		if len(r.Engines) > 0 && strings.HasPrefix(r.Engines[0].Address, "127.") {
			fmt.Fprintf(cmd.ErrOrStderr(), "orch: the engine only listens on %s, which other hosts can't reach: "+
				"create a cluster for several hosts with `orch cluster init`\n", r.Engines[0].Address)
		}
		return nil
	})
	cmd.Flags().BoolVar(&rotate, "rotate", false, "revoke all older tokens of the role")
	cmd.Flags().BoolVarP(&quiet, "quiet", "q", false, "print only the token")
	cmd.Flags().DurationVar(&valid, "valid", valid, "token `lifetime`")
	return cmd
}

// joinText returns the command to run on a host that should join, with an introduction.
func joinText(t *api.CreateTokenResponse) string {
	address := "HOST"
	if len(t.Engines) > 0 {
		address = t.Engines[0].Address
	}
	return fmt.Sprintf("run this on the host, until %s:\n\n  orch join --token %s %s\n",
		t.ExpiresAt.AsTime().Local().Format("15:04 on 2 Jan"), t.Token, address)
}

// aRole returns a role with its article.
func aRole(role string) string {
	if role == string(ca.Engine) {
		return "an engine"
	}
	return "a worker"
}
