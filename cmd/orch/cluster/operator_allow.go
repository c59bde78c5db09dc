package cluster

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/security/confine"
	"orch/engine/security/grants"
	"orch/engine/state"
)

const holderHelp = `NAME is an operator, a trust rule (trust:NAME if an operator has the same name)
or a role of the company login (group:PATTERN, as in ` + "`orch cluster login set`" + `).`

// holderAndGrants is a cobra.PositionalArgs that accepts a name and at least one grant.
func holderAndGrants(cmd *cobra.Command, args []string) error {
	return cli.Exactly("a name", "a grant, such as bind:/srv/shop")(cmd, args[:min(len(args), 2)])
}

// kindsHelp returns a table of the kinds of grants that fits 80 columns.
func kindsHelp() string {
	const column, width = 28, 79
	var lines []string
	for _, k := range confine.Kinds {
		line := fmt.Sprintf("  %-*s", column-2, k.Usage())
		for word := range strings.FieldsSeq(k.Doc) {
			if len(line)+1+len(word) > width {
				lines, line = append(lines, line), strings.Repeat(" ", column)
			}
			line += " " + word
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, "\n")
}

func operatorAllow() *cobra.Command {
	return &cobra.Command{
		Use: "allow NAME GRANT...", Short: "Let a limited operator's stacks use more", Args: holderAndGrants,
		Long: `An operator who is limited to stacks can't deploy anything that reaches a node,
another stack or an outside address, unless a grant allows it. A refused deploy
names the grants that it needs. Allowing a grant that was inherited in an
upgrade confirms it.

` + holderHelp + `
Its grants are removed with it.

Grants:
` + kindsHelp(),
		Example: `  orch operator allow ci bind:/srv/shop secret:shop-token
  orch operator allow 'group:dev-*' url:https://hooks.example.com`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			request := &api.ChangeAllowanceRequest{Holder: args[0], Allow: args[1:]}
			r, err := clients.Call(cmd.Context(), client.ChangeAllowance, request)
			if err != nil {
				return err
			}
			allowed := normalGrants(request.Allow)
			for _, grant := range allowed {
				if why := grants.WhyRoot(grant); why != "" {
					fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s amounts to root on the nodes: %s.\n", grant, why)
				}
			}
			return cli.Report(cmd, nil, "Granted %s to %s.", strings.Join(allowed, ", "), r.Holder)
		}),
	}
}

// normalGrants returns the normal forms of grants that the cluster has accepted.
func normalGrants(texts []string) (all []string) {
	for _, text := range texts {
		grant, err := confine.ParseGrant(text)
		if err != nil { // a kind of a newer version
			grant = text
		}
		all = append(all, grant)
	}
	return all
}

func operatorDisallow() *cobra.Command {
	return &cobra.Command{
		Use: "disallow NAME GRANT...", Short: "Revoke grants of a limited operator", Args: holderAndGrants,
		Long: `Revoke grants, written as ` + "`orch operator inspect`" + ` shows them. New releases can
no longer use them. Running tasks aren't stopped, so the command lists the
stacks that still use a grant.

` + holderHelp,
		Example: "  orch operator disallow ci bind:/srv/shop",
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			request := &api.ChangeAllowanceRequest{Holder: args[0], Revoke: args[1:]}
			r, err := clients.Call(cmd.Context(), client.ChangeAllowance, request)
			if err != nil {
				return err
			}
			revoked := normalGrants(request.Revoke)
			fmt.Fprintf(cmd.OutOrStdout(), "Revoked %s from %s.\n", strings.Join(revoked, ", "), r.Holder)
			for _, grant := range revoked {
				if confine.Allows(r.Grants, grant) {
					fmt.Fprintf(cmd.OutOrStdout(), "Another of its grants still allows %s.\n", grant)
				}
			}
			if err := printStillUsed(cmd, client, r, revoked); err != nil {
				return fmt.Errorf("cannot check which stacks still use the revoked grants: %w", err)
			}
			return nil
		}),
	}
}

// printStillUsed names the stacks of a holder that run with what it is no longer allowed.
func printStillUsed(cmd *cobra.Command, client clients.Cluster, a *api.Allowance, revoked []string) error {
	ctx := cmd.Context()
	patterns, err := holderStacks(ctx, client, a.Holder)
	if err != nil {
		return err
	}
	stacks, err := clients.Call(ctx, client.ListStacks, &api.ListStacksRequest{})
	if err != nil {
		return err
	}
	for _, s := range stacks.Stacks {
		if s.Removed || !grants.Matches(patterns, s.Stack) {
			continue
		}
		r, err := clients.Call(ctx, client.ListReleases, &api.ListReleasesRequest{Stack: s.Stack})
		if connect.CodeOf(err) == connect.CodeNotFound { // it was removed meanwhile
			continue
		} else if err != nil {
			return err
		}
		if lost := grants.Lost(r.Releases, revoked, a.Grants); len(lost) > 0 {
			fmt.Fprintf(cmd.OutOrStdout(), "Stack %s still uses %s: deploy it without, or remove it with "+
				"`orch stack rm %[1]s`.\n", s.Stack, strings.Join(lost, ", "))
		}
	}
	return nil
}

// holderStacks returns the patterns of the stacks that a holder is limited to.
func holderStacks(ctx context.Context, client clients.Cluster, holder string) ([]string, error) {
	if group, ok := strings.CutPrefix(holder, state.GroupHolder); ok {
		r, err := clients.Call(ctx, client.GetLogin, &api.GetLoginRequest{})
		roles := r.GetSettings().GetRoles()
		return cli.First(roles, func(r *api.LoginRole) bool { return r.Group == group }).GetStacks(), err
	}
	if name, ok := strings.CutPrefix(holder, state.TrustHolder); ok {
		r, err := clients.Call(ctx, client.ListCiRules, &api.ListCiRulesRequest{})
		return cli.First(r.GetRules(), func(r *api.CiRule) bool { return r.Name == name }).GetStacks(), err
	}
	r, err := clients.Call(ctx, client.ListOperators, &api.ListOperatorsRequest{})
	return cli.First(r.GetOperators(), func(o *api.Operator) bool { return state.Holder(o) == holder }).GetStacks(), err
}
