package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/security/login"
	"orch/internal/atomicfile"
)

func clusterLogin() *cobra.Command {
	cmd := &cobra.Command{
		Use: "login", Short: "Configure single sign-on for operators",
		Long: `Operators can log in through an OpenID Connect provider instead of using
certificates that an admin creates for each. Register orch there as a native
(public) client. The manual's docs/login.md has a recipe for Okta, Entra ID,
GitLab, Google and Keycloak.`,
	}
	cmd.AddCommand(loginSet(), loginFile(), loginOff())
	return cmd
}

// loginFlags are the flags of `orch cluster login set`.
type loginFlags struct {
	issuer, clientID, clientSecret, redirect, claim string
	roles                                           []string
	valid                                           time.Duration
}

func (f *loginFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.issuer, "issuer", "", "`URL` of the provider")
	flags.StringVar(&f.clientID, "client-id", "", "client `id` of this cluster at the provider")
	flags.StringVar(&f.clientSecret, "client-secret", "",
		"OAuth client `secret`, if the provider requires one; all operators can read it")
	flags.StringVar(&f.redirect, "redirect-uri", login.DefaultRedirect, "`URI` registered at the provider")
	flags.StringVar(&f.claim, "claim", "", "`name` of the claim with the groups (default groups)")
	flags.StringArrayVar(&f.roles, "role", nil, "`GROUP=ROLE[:STACK,...]`; may be repeated")
	flags.DurationVar(&f.valid, "valid", 12*time.Hour, "`time` after which operators have to log in again")
}

func (f *loginFlags) settings() (*api.LoginSettings, error) {
	s := &api.LoginSettings{
		Issuer: f.issuer, ClientId: f.clientID, ClientSecret: f.clientSecret, Redirect: f.redirect, Claim: f.claim,
		Valid: durationpb.New(f.valid),
	}
	for _, text := range f.roles {
		group, role, ok := strings.Cut(text, "=")
		if !ok {
			return nil, cli.Exit(2, fmt.Sprintf("orch: --role %s: write GROUP=ROLE, such as devs=deploy", text))
		}
		r := &api.LoginRole{Group: group}
		var stacks string
		if r.Role, stacks, ok = strings.Cut(role, ":"); ok {
			r.Stacks = strings.Split(stacks, ",")
		}
		s.Roles = append(s.Roles, r)
	}
	return s, nil
}

func loginSet() *cobra.Command {
	var flags loginFlags
	cmd := &cobra.Command{
		Use: "set", Short: "Set the login provider and map its groups to roles", Args: cli.Exactly(),
		Long: `Set the login provider and map its groups to roles. The first role that matches
an operator applies, so list the most powerful first. GROUP is a group, a
verified email address, or a pattern of either; stacks after a colon limit the
role.

The provider redirects the browser to a free port on the operator's machine.
If it requires a fixed port, as Okta does, choose one with --redirect-uri.`,
		Example: `  orch cluster login set --issuer https://id.example.com --client-id orch \
      --role ops=admin --role 'dev-*=deploy:shop-*' --role '*@example.com=view'`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		s, err := flags.settings()
		if err != nil {
			return err
		}
		_, err = clients.Call(cmd.Context(), client.SetLogin, &api.SetLoginRequest{Settings: s})
		return cli.Report(cmd, err, "Operators can log in: give them the file that `orch cluster login file` writes.")
	})
	flags.add(cmd.Flags())
	return cmd
}

func loginFile() *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use: "file", Short: "Write the file that operators need to log in", Args: cli.Exactly(),
		Long: `Write the file that operators need to log in: ` + "`orch login FILE`" + `. It has the
cluster's addresses and CA certificate, the provider's URL, the client id and,
if one is set, the OAuth client secret. If there are trust rules, it also has
the audience for the tokens of CI jobs. The file alone gives no access to the
cluster.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		r, err := clients.Call(cmd.Context(), client.GetLogin, &api.GetLoginRequest{})
		if err != nil {
			return err
		}
		var usage []string
		if r.Settings != nil {
			r.Settings.Roles = nil // others needn't know them
			usage = append(usage, "operators log in with: orch login %[1]s")
		}
		if r.CiAudience != "" {
			usage = append(usage, "CI jobs log in with: orch login --ci %[1]s")
		}
		if usage == nil {
			return cli.Exit(1, "orch: login is not enabled: `orch cluster login set` enables it for operators, "+
				"and `orch cluster trust add` for CI jobs")
		}
		info, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(r)
		if err != nil {
			return err
		}
		b, err := json.MarshalIndent(&clients.Context{Login: info}, "", "  ")
		if err != nil {
			return err
		}
		out = cmp.Or(out, r.ClusterName+".orch-login.json")
		if err := atomicfile.WriteOutputFile(out, append(b, '\n'), 0o644); err != nil {
			return fmt.Errorf("cannot write the file: %w", err)
		}
		if r.Settings.GetClientSecret() != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "Note: the file contains the OAuth client secret. It gives no access to "+
				"the cluster, but lets others pose as orch at your provider: share the file only with operators.")
		}
		return cli.Report(cmd, nil, "Wrote %[1]s; "+strings.Join(usage, "; "), out)
	})
	cmd.Flags().StringVar(&out, "out", "", "`file` to write (default CLUSTER.orch-login.json)")
	return cmd
}

func loginOff() *cobra.Command {
	return &cobra.Command{
		Use: "off", Short: "Disable login through the provider", Args: cli.Exactly(),
		Long: `Disable login. Operators who are logged in keep access until their login
expires; ` + "`orch operator rm`" + ` revokes their access immediately.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
			_, err := clients.Call(cmd.Context(), client.SetLogin, &api.SetLoginRequest{})
			return cli.Report(cmd, err, "Login is disabled.")
		}),
	}
}
