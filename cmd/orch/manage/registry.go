package manage

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/security/registry"
)

func registryCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "registry", Short: "Log the cluster in to private image registries",
		Long: `The cluster stores logins for image registries, encrypted like secrets. Nodes
ask for one at each pull, so a new password replaces no task. Where the cluster
has no login, a node uses its own Docker configuration.`,
	}
	cmd.AddCommand(registryLogin(), registryLs(), registryLogout())
	return cmd
}

func registryLogin() *cobra.Command {
	var from credentialFlags
	var pattern string
	cmd := &cobra.Command{
		Use: "login HOST", Short: "Store or replace the login that nodes use for a registry",
		Long: `Store or replace the login that nodes use for a registry. HOST is what the names
of its images start with, or docker.io for Docker Hub. On a terminal, the
command asks for the user name and the password. One node then tries the login.
If the registry refuses it or can't be reached, the command prints a warning,
but still stores the login and exits with 0.

A registry can have one login for each --stack pattern. A stack uses the most
specific one that matches its name.

--from-docker copies the current password or token. If yours expire, as those of
Amazon ECR do, use --exec and install the credential helper on every node.`,
		Example: `  orch registry login ghcr.io --username ci --password-stdin <token.txt
  orch registry login docker.io --from-docker --stack 'shop-*'
  orch registry login 1234.dkr.ecr.us-east-1.amazonaws.com --exec ecr-login`,
		Args: cli.Exactly("a registry's host"),
		RunE: func(cmd *cobra.Command, args []string) error {
			host, stacks, err := parseLogin(args[0], pattern)
			if err == nil {
				err = from.check(cmd)
			}
			if err != nil {
				return cli.Exit(2, "orch: "+err.Error())
			}
			client, err := clients.Connect(cmd.Context()) // before anyone types a password
			if err != nil {
				return err
			}
			c, err := from.read(cmd, host)
			if err == nil {
				err = registry.Check(c)
			}
			if err != nil {
				return err
			}
			r, err := clients.Call(cmd.Context(), client.PutRegistryLogin,
				&api.PutRegistryLoginRequest{Host: host, Stacks: stacks, Credential: c, Check: true})
			if err != nil {
				return err
			}
			if warning := loginWarning(r.Check); warning != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "Warning: "+term.Line(warning))
			}
			did := "Stored"
			if r.Replaced {
				did = "Replaced"
			}
			return cli.Report(cmd, nil, "%s the login for %s. Nodes use it from their next pull.",
				did, loginName(host, stacks))
		},
	}
	from.add(cmd)
	cmd.Flags().StringVar(&pattern, "stack", "", "only for stacks that match this `pattern`")
	return cmd
}

// loginWarning returns why a login may not work, or "" if the registry has accepted it.
func loginWarning(check *api.RegistryLoginCheck) string {
	switch {
	case check == nil:
		return "the login could not be tried, because the engines have an older orch."
	case check.Refused:
		return fmt.Sprintf("the registry refused the login (%s). Check the user name, and whether the password or "+
			"token is wrong or has expired. Then run this command again.", check.Problem)
	case check.Problem != "":
		return "the login could not be tried: " + check.Problem
	}
	return ""
}

func parseLogin(address, pattern string) (host, stacks string, err error) {
	if host, err = registry.ParseHost(address); err == nil {
		stacks, err = registry.ParsePattern(pattern)
	}
	return host, stacks, err
}

func loginName(host, stacks string) string {
	if stacks == "" {
		return host
	}
	return fmt.Sprintf("%s (stacks %s)", host, stacks)
}

func registryLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List the logins, without their passwords", Args: cli.Exactly()}
	fetch := func(ctx context.Context, client clients.Cluster, _ []string) ([]*api.RegistryLogin, error) {
		r, err := clients.Call(ctx, client.ListRegistryLogins, &api.ListRegistryLoginsRequest{})
		return r.GetLogins(), err
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.RegistryLogin) *cli.Table {
		t := &cli.Table{Header: []string{"HOST", "STACKS", "USER", "HELPER", "AGE", "BY"}}
		for _, l := range all {
			t.Add(l.Host, cmp.Or(l.Stacks, "*"), l.Username, l.Helper, cli.Ago(l.UpdatedAt), l.By)
		}
		return t
	})
}

func registryLogout() *cobra.Command {
	var pattern string
	cmd := &cobra.Command{
		Use: "logout HOST", Short: "Remove a login; running tasks are not affected",
		Args: cli.Exactly("a registry's host"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			host, stacks, err := parseLogin(args[0], pattern)
			if err != nil {
				return cli.Exit(2, "orch: "+err.Error())
			}
			_, err = clients.Call(cmd.Context(), client.DeleteRegistryLogin,
				&api.DeleteRegistryLoginRequest{Host: host, Stacks: stacks})
			return cli.Report(cmd, err, "Removed the login for %s.", loginName(host, stacks))
		}),
	}
	cmd.Flags().StringVar(&pattern, "stack", "", "the `pattern` that the login was stored with")
	return cmd
}
