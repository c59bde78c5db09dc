package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/textfile"
)

func secretCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "secret", Short: "Create, rotate, list and remove secrets",
		Long: `Secrets created here are for playbooks that declare them with external = True.
Their values are encrypted in the log and on disk and can't be read back; tasks
receive them as files on tmpfs, or in their environment.`,
	}
	cmd.AddCommand(
		secretCreate(), secretRotate(), secretWatch(), secretLs(), secretInspect(), secretRm(), secretRecipient(),
	)
	return cmd
}

func secretCreate() *cobra.Command {
	var replace bool
	cmd := &cobra.Command{
		Use: "create [STACK/]NAME FILE", Short: "Create a secret from a file, or from standard input with -",
		Long: "Create a secret from a file, or from standard input with -. Later,\n" +
			"`orch secret rotate` gives it a new value and updates the services that use it." + `

NAME is for all stacks. STACK/NAME is that stack's own value, which it gets
instead of the cluster's from its next release on. The stack doesn't have to
exist yet.`,
		Example: "  orch secret create api-key live.txt\n  orch secret create shop-staging/api-key test.txt",
		Args:    cli.Exactly("a name", "a file or -"),
		RunE: func(cmd *cobra.Command, args []string) error {
			value, err := readSecret(cmd, args[1])
			if err != nil {
				return err
			}
			return clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
				if err := checkOwnSecrets(cmd.Context(), client, args[0]); err != nil {
					return err
				}
				request := &api.PutSecretRequest{Name: args[0], Value: value, Replace: replace}
				r, err := clients.Call(cmd.Context(), client.PutSecret, request)
				if err != nil {
					return err
				}
				defer printSecretNote(cmd, r.Note)
				outcome := "is created"
				if replace && r.Note != "" { // it says when services get the value
					outcome = "has its new value"
				} else if replace {
					outcome = "has its new value; services get it with their next release"
				}
				return cli.Report(cmd, nil, "Secret %s %s.", args[0], outcome)
			})(cmd, args)
		},
	}
	cmd.Flags().BoolVar(&replace, "replace", false,
		"give an existing secret a new value; services get it with their next release")
	return cmd
}

// checkOwnSecrets refuses a new STACK/NAME in a cluster that would store it as a secret that nothing uses.
func checkOwnSecrets(ctx context.Context, client clients.Cluster, name string) error {
	if stack, _ := spec.SplitSecretName(name); stack == "" {
		return nil
	}
	info, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
	if err != nil || info.Cluster.GetVersion() >= state.OwnsSecrets {
		return err
	}
	all, err := clients.Call(ctx, client.ListSecrets, &api.ListSecretsRequest{})
	if err != nil || slices.ContainsFunc(all.Secrets, func(s *api.SecretValue) bool { return s.Name == name }) {
		return err
	}
	return fmt.Errorf("cannot create secret %s: a stack's own value needs a newer orch on all engines; "+
		"run `orch upgrade`", name)
}

func printSecretNote(cmd *cobra.Command, note string) {
	if note != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), "note: "+note)
	}
}

func readSecret(cmd *cobra.Command, path string) (b []byte, err error) {
	if path == "-" {
		b, err = draft.SecretLimit.Read("standard input", cmd.InOrStdin())
	} else {
		b, err = draft.SecretLimit.ReadFile(path)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the secret: %w", err)
	}
	warnOfMark(cmd, "the secret", b)
	return b, nil
}

func warnOfMark(cmd *cobra.Command, what string, value []byte) {
	if text := textfile.MarkWarning(what, value); text != "" {
		fmt.Fprintln(cmd.ErrOrStderr(), text)
	}
}

func secretLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List secrets, without their values", Args: cli.Exactly()}
	fetch := func(ctx context.Context, client clients.Cluster, _ []string) ([]*api.SecretValue, error) {
		r, err := clients.Call(ctx, client.ListSecrets, &api.ListSecretsRequest{})
		return r.GetSecrets(), err
	}
	cmd.Long = `List secrets, without their values. VERSION identifies a value without revealing
it. Earlier values are listed as long as a rollback may need them. STACK says
whose value it is, and is empty for the cluster's. USED BY includes services
that need the secret if an unfinished release continues or is rolled back.`
	return clients.ListCommand(cmd, fetch, func(all []*api.SecretValue) *cli.Table {
		t := &cli.Table{Header: []string{"NAME", "STACK", "VERSION", "AGE", "USED BY"}}
		for _, s := range all {
			t.Add(s.Name, s.Stack, render.ShortDigest(s.Digest), cli.Ago(s.CreatedAt), usedBy(s))
		}
		return t
	})
}

// usedBy returns the services and webhooks that use a value, and whether it is an earlier one.
func usedBy(s *api.SecretValue) string {
	users := slices.Clone(s.Services)
	for _, name := range s.Webhooks {
		users = append(users, "webhook "+name)
	}
	text := strings.Join(users, ", ")
	switch {
	case s.Note != "" && text == "":
		return "(not applied; `orch doctor` says why)"
	case s.ExpiresAt != nil:
		return "(expires on " + s.ExpiresAt.AsTime().Local().Format(time.DateOnly) + ")"
	case s.Current:
		return text
	case text == "":
		return "(earlier value, kept for rollbacks)"
	}
	return text + " (earlier value)"
}

func secretInspect() *cobra.Command {
	return &cobra.Command{
		Use: "inspect [STACK/]NAME", Short: "Print a secret's versions and users as JSON, without the values",
		Args: cli.Exactly("a secret"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			r, err := clients.Call(cmd.Context(), client.ListSecrets, &api.ListSecretsRequest{})
			if err != nil {
				return err
			}
			var found []*api.SecretValue
			for _, s := range r.Secrets {
				isClusterSecret := s.Stack == "" && s.Name == args[0]
				if isClusterSecret || s.Stack+"/"+s.Name == args[0] {
					found = append(found, s)
				}
			}
			if len(found) == 0 {
				return fmt.Errorf("there is no secret %q; `orch secret ls` lists them", args[0])
			}
			return cli.PrintMessages(cmd, found)
		}),
	}
}

func secretRm() *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use: "rm [STACK/]NAME", Short: "Remove a secret that no service uses", Args: cli.Exactly("a secret"),
		Long: `Remove a secret that no service uses. STACK/NAME is a stack's own value; without
it, the stack gets the cluster's value the next time you deploy its playbook.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			request := &api.RemoveSecretRequest{Name: args[0], Force: force}
			r, err := clients.Call(cmd.Context(), client.RemoveSecret, request)
			if err != nil {
				return err
			}
			defer printSecretNote(cmd, r.Note)
			return cli.Report(cmd, nil, "Removed secret %s.", args[0])
		}),
	}
	cmd.Flags().BoolVar(&force, "force", false, "remove a stack's own value even if the stack is using it")
	return cmd
}

func secretRecipient() *cobra.Command {
	return &cobra.Command{
		Use: "recipient STACK", Short: "Print the public key for a stack's encrypted files",
		Long: `Print the public key that age or SOPS needs to encrypt files for a stack, even
one that isn't deployed yet. You can commit the encrypted files to your
repository; playbooks read them with secret(NAME, encrypted = FILE). Only the
engines have the private key, so add a recipient of your own if you want to edit
a file later.`,
		Example: `  age -r $(orch secret recipient shop) -o token.age token.txt
  sops encrypt --age $(orch secret recipient shop) -i secrets.yaml`,
		Args: cli.Exactly("a stack"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			r, err := clients.Call(cmd.Context(), client.GetRecipient, &api.GetRecipientRequest{Stack: args[0]})
			if err == nil {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), r.Recipient)
			}
			return err
		}),
	}
}
