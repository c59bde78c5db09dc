package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/security/cilogin"
)

func clusterTrust() *cobra.Command {
	cmd := &cobra.Command{
		Use: "trust", Short: "Let CI jobs log in without a stored key",
		Long: `Jobs of GitHub Actions and GitLab CI can log in with the token that their
provider signs for them. A trust rule says which jobs may do so, and with which
role. The manual's docs/ci.md has a workflow for each provider.`,
	}
	cmd.AddCommand(trustAdd(), trustLs(), trustRm())
	return cmd
}

// trustFlags are the flags of `orch cluster trust add`.
type trustFlags struct {
	name, issuer, repository, role string
	// A repeated flag is an error, so that it can't replace a condition in silence.
	refs, environments     []string
	events, claims, stacks []string
	replace                bool
}

func (f *trustFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.name, "name", "", "`name` of the rule (default PROVIDER-ID)")
	flags.StringVar(&f.issuer, "issuer", "", "`URL` of a self-hosted provider")
	flags.StringVar(&f.repository, "repository-id", "", "numeric `id` of the repository or GitLab project (required)")
	flags.StringArrayVar(&f.refs, "ref", nil, "`pattern` of the job's ref, such as refs/heads/main (required)")
	flags.StringArrayVar(&f.environments, "environment", nil, "`pattern` of the job's environment")
	flags.StringSliceVar(&f.events, "event", nil, "`event` or pipeline source that started the job; may be repeated")
	flags.StringArrayVar(&f.claims, "claim", nil, "another claim, as `NAME=PATTERN`; may be repeated")
	flags.StringVar(&f.role, "role", api.RoleDeploy, "`role` of the jobs: deploy or view")
	flags.StringSliceVar(&f.stacks, "stack", nil, "`pattern` of the stacks that they may deploy; may be repeated")
	flags.BoolVar(&f.replace, "replace", false, "replace the rule with this name, and end its logins")
}

func (f *trustFlags) rule(provider string) (*api.CiRule, error) {
	p, err := cilogin.ProviderOf(provider)
	if err != nil {
		return nil, err
	}
	claims := slices.Clone(f.claims)
	if f.repository != "" {
		claims = append(claims, p.Repository+"="+f.repository)
	}
	if f.events != nil {
		claims = append(claims, p.Event+"="+strings.Join(f.events, ","))
	}
	for _, ref := range f.refs {
		claims = append(claims, p.Ref+"="+ref)
	}
	for _, environment := range f.environments {
		claims = append(claims, "environment="+environment)
	}
	r := &api.CiRule{
		Name: f.name, Provider: provider, Issuer: f.issuer, Role: f.role, Stacks: f.stacks, Claims: map[string]string{},
	}
	for _, text := range claims {
		name, value, _ := strings.Cut(text, "=")
		if _, ok := r.Claims[name]; ok {
			return nil, fmt.Errorf("the claim %s is given twice: add a rule for each value, or use a pattern", name)
		}
		r.Claims[name] = value
	}
	return cilogin.Complete(r)
}

func trustAdd() *cobra.Command {
	var flags trustFlags
	cmd := &cobra.Command{
		Use: "add github|gitlab", Short: "Let the jobs of a repository log in", Args: cli.Exactly("github or gitlab"),
		Long: `Let the jobs of a repository log in with ` + "`orch login --ci`" + `. A job's token must
match every condition. In a pattern, * matches any text, including slashes.

Without --event, the rule admits pushes, schedules and manual runs. Other events
must be named, because outsiders can cause some of them: on GitHub, a job for
pull_request_target or issue_comment has the ref of your own branch.`,
		Example: `  orch cluster trust add github --repository-id 123 --ref refs/heads/main \
      --event push --role deploy --stack shop
  orch cluster trust add gitlab --issuer https://gitlab.example.com \
      --repository-id 20 --ref 'refs/*' --event merge_request_event \
      --stack 'shop-pr-*'`,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		rule, err := flags.rule(args[0])
		if err != nil {
			return cli.Exit(2, "orch: "+err.Error())
		}
		for _, text := range cilogin.MisnamedEvents(rule) {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning: "+text)
		}
		client, err := clients.Connect(cmd.Context())
		if err != nil {
			return err
		}
		request := &api.PutCiRuleRequest{Rule: rule, Replace: flags.replace}
		if _, err := clients.Call(cmd.Context(), client.PutCiRule, request); err != nil {
			return err
		}
		info, err := clients.Call(cmd.Context(), client.GetLogin, &api.GetLoginRequest{})
		if err != nil {
			return err
		}
		return cli.Report(cmd, nil, "Added trust rule %s for jobs with %s.\n"+
			"They log in with `orch login --ci FILE`; `orch cluster login file` writes the file.\n"+
			"The audience of their tokens is %s.", rule.Name, describeClaims(rule),
			cilogin.Audience(&api.Cluster{Id: info.ClusterId}))
	}
	flags.add(cmd.Flags())
	return cmd
}

func describeClaims(r *api.CiRule) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(r.Claims)) {
		all = append(all, name+"="+r.Claims[name])
	}
	return strings.Join(all, " ")
}

func trustLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List the trust rules", Args: cli.Exactly()}
	fetch := func(ctx context.Context, client clients.Cluster, _ []string) ([]*api.CiRule, error) {
		r, err := clients.Call(ctx, client.ListCiRules, &api.ListCiRulesRequest{})
		return r.GetRules(), err
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.CiRule) *cli.Table {
		t := &cli.Table{Header: []string{"NAME", "ISSUER", "ROLE", "STACKS", "CLAIMS"}}
		for _, r := range all {
			t.Add(r.Name, r.Issuer, r.Role, cmp.Or(strings.Join(r.Stacks, " "), "all"), describeClaims(r))
		}
		return t
	})
}

func trustRm() *cobra.Command {
	return &cobra.Command{
		Use: "rm NAME", Short: "Remove a trust rule and end its logins", Args: cli.Exactly("a rule's name"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			_, err := clients.Call(cmd.Context(), client.DeleteCiRule, &api.DeleteCiRuleRequest{Name: args[0]})
			return cli.Report(cmd, err, "Removed trust rule %s and ended its logins.", args[0])
		}),
	}
}
