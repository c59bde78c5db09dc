package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/cmd/internal/build"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/keyfiles"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/internal/atomicfile"
	"orch/internal/shellwords"
)

func operatorCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "operator", Short: "Manage operator access"}
	cmd.AddCommand(operatorAdd(), operatorLs(), operatorRm(),
		operatorAllow(), operatorDisallow(), operatorLimit(), operatorInspect())
	return cmd
}

func operatorAdd() *cobra.Command {
	var role, out, dir string
	var stacks []string
	valid := ca.OperatorLife
	cmd := &cobra.Command{
		Use: "add NAME", Short: "Create an operator and a context file for them", Args: cli.Exactly("a name"),
		Long: `Create an operator and write a context to a file, for the operator to add with
` + "`orch context import`" + `. Roles: view can read everything except secret values and
private configs; deploy can also change stacks and secrets; admin can do
everything. With --stack, an operator can change only the stacks that match, and
enter only their tasks; the command lists what already exists under these names.
What reaches a node or another stack needs ` + "`orch operator allow`" + `.
Without --stack, deploy is root on every node. The certificate renews itself
while it is used; ` + "`orch operator rm`" + ` revokes it.

For a program other than orch, such as Prometheus, --pem writes the key and the
certificates to files instead. They can read metrics until ` + "`orch operator rm`" + `,
even after the certificate has expired.`,
		Example: `  orch operator add ci --role deploy --stack 'shop-*' --out ci.json
  orch operator add prometheus --pem /etc/prometheus/orch`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		if dir != "" && out != "" {
			return cli.Exit(2, "orch: --out writes a context, --pem files for other programs: leave one of them out")
		}
		out = cmp.Or(out, args[0]+".orch-context.json")
		keyPath := out
		if dir != "" {
			if err := os.MkdirAll(dir, 0o755); err != nil { // before there is an operator
				return fmt.Errorf("cannot write the credentials: %w", err)
			}
			keyPath = filepath.Join(dir, "key.pem")
		}
		if err := build.KeepOutOfGit(cmd.Context(), keyPath); err != nil {
			return err
		}
		key, csr, err := clients.NewKey()
		if err != nil {
			return err
		}
		request := &api.AddOperatorRequest{
			Name: args[0], Role: role, Csr: csr, Valid: durationpb.New(valid), Stacks: stacks,
		}
		r, err := clients.Call(cmd.Context(), client.AddOperator, request)
		if err != nil {
			return err
		}
		defer render.PrintLeftovers(cmd.Context(), cmd.ErrOrStderr(), client,
			"The operator gets what exists under its stack names. Remove whatever another team has left:", stacks...)
		if dir != "" {
			err := writePEM(dir, r, key)
			return cli.Report(cmd, err, "Wrote ca.pem, cert.pem and key.pem to %s for operator %s (%s); the server "+
				"name in engine certificates is %s", dir, args[0], role, ca.ServerName)
		}
		c, err := clients.NewContext(r, key)
		if err != nil {
			return err
		}
		b, err := json.MarshalIndent(c, "", "  ")
		if err != nil {
			return err
		}
		if err := atomicfile.WriteOutputFile(out, append(b, '\n'), 0o600); err != nil {
			return fmt.Errorf("cannot write the context: %w", err)
		}
		return cli.Report(cmd, nil, "Wrote %s for operator %s (%s), who adds it with: orch context import NAME %s",
			out, args[0], role, shellwords.Quote(out))
	})
	cmd.Flags().StringVar(&role, "role", "view", "admin, deploy or view")
	cmd.Flags().StringArrayVar(&stacks, "stack", nil,
		"only let it change stacks that match this `pattern`, such as shop-*; may be repeated")
	cmd.Flags().StringVar(&out, "out", "", "`file` to write (default NAME.orch-context.json)")
	cmd.Flags().StringVar(&dir, "pem", "", "`folder` for ca.pem, cert.pem and key.pem, instead of a context")
	cmd.Flags().DurationVar(&valid, "valid", valid, "`lifetime` of the certificate, unless it is renewed")
	return cmd
}

// writePEM writes an operator's credentials to files in the folder dir, as other programs read them.
func writePEM(dir string, creds *api.OperatorCredentials, key []byte) error {
	var roots []byte
	for _, root := range creds.Roots {
		roots = append(roots, certificatePEM(root)...)
	}
	err := errors.Join(
		atomicfile.WriteFile(filepath.Join(dir, "ca.pem"), roots, 0o644),
		atomicfile.WriteFile(filepath.Join(dir, "cert.pem"), certificatePEM(creds.Certificate), 0o644),
		atomicfile.WriteFile(filepath.Join(dir, "key.pem"), append([]byte(keyfiles.PEMHead), key...), 0o600))
	if err != nil {
		return fmt.Errorf("cannot write the credentials: %w", err)
	}
	return nil
}

func certificatePEM(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func operatorLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List operators", Args: cli.Exactly()}
	fetch := func(ctx context.Context, client clients.Cluster, _ []string) ([]*api.Operator, error) {
		r, err := clients.Call(ctx, client.ListOperators, &api.ListOperatorsRequest{})
		return r.GetOperators(), err
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.Operator) *cli.Table {
		t := &cli.Table{Header: []string{"NAME", "ROLE", "STACKS", "SINCE", "BY"}}
		for _, o := range all {
			stacks := cmp.Or(strings.Join(o.Stacks, " "), "all")
			t.Add(o.Name, o.Role, stacks, o.CreatedAt.AsTime().Local().Format(time.DateTime), o.CreatedBy)
		}
		return t
	})
}

func operatorRm() *cobra.Command {
	return &cobra.Command{Use: "rm NAME", Short: "Revoke an operator's access immediately",
		Args: cli.Exactly("a name"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			stacks := stacksOf(cmd.Context(), client, args[0])
			request := &api.DeleteOperatorRequest{Name: args[0]}
			_, err := clients.Call(cmd.Context(), client.DeleteOperator, request)
			if err == nil {
				defer render.PrintLeftovers(cmd.Context(), cmd.ErrOrStderr(), client,
					"Whoever gets its stack names next also gets what stays, unless you remove it:", stacks...)
			}
			return cli.Report(cmd, err, "Removed operator %s and revoked its access.", args[0])
		})}
}

// stacksOf returns the patterns that an operator is limited to. It ignores errors, which must not delay a revocation.
func stacksOf(ctx context.Context, client clients.Cluster, name string) []string {
	if r, err := clients.Call(ctx, client.ListOperators, &api.ListOperatorsRequest{}); err == nil {
		for _, o := range r.Operators {
			if o.Name == name {
				return o.Stacks
			}
		}
	}
	return nil
}
