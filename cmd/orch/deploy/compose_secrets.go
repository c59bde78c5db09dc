package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/clients"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/playbooks/compose"
)

// addSecrets tells a target which external secrets its stack can use, and whether they have the project's values.
func addSecrets(
	ctx context.Context, client clients.Cluster, t *compose.Target, stack string, project []compose.Secret,
) error {
	t.Secrets, t.OwnValues = map[string]bool{}, map[string]string{}
	secrets, err := clients.Call(ctx, client.ListSecrets, &api.ListSecretsRequest{})
	if err != nil {
		return err
	}
	for _, s := range secrets.Secrets {
		if !s.Current {
			continue
		}
		// An earlier orch may have stored the project's secrets as the cluster's, and FormerSecret may match them by
		// name alone. One that only other stacks use must not be taken for this project's.
		isOwn := func(service string) bool { return strings.HasPrefix(service, t.Stack.GetName()+"/") }
		servesOnlyOthers := len(s.Services) > 0 && !slices.ContainsFunc(s.Services, isOwn)
		// An entry says that the secret can be used. compareSecrets sets it to true if the values are the same.
		if s.Stack == "" && !servesOnlyOthers {
			t.Secrets[s.Name] = false
		} else if s.Stack == stack && s.External {
			t.Secrets[s.Name] = false
			t.OwnValues[s.Name] = stack + "/" + s.Name
		}
	}
	return compareSecrets(ctx, client, t, project)
}

// compareSecrets notes in t.Secrets which external secrets have the same values as the project's own secrets that
// would replace them.
func compareSecrets(ctx context.Context, client clients.Cluster, t *compose.Target, project []compose.Secret) error {
	for _, s := range project {
		former := t.FormerSecret(s.Name, s.Origin)
		if former == "" || !s.Own || !s.Known {
			continue
		}
		value, err := secretValue(s)
		if err != nil {
			return err
		}
		same, err := hasValue(ctx, client, cmp.Or(t.OwnValues[former], former), value)
		if err != nil {
			return err
		}
		t.Secrets[former] = t.Secrets[former] || same
	}
	return nil
}

// refusals are the codes with which a cluster declines a request, as opposed to failing at it.
var refusals = []connect.Code{
	connect.CodePermissionDenied, connect.CodeNotFound, connect.CodeInvalidArgument, connect.CodeFailedPrecondition,
}

// hasValue reports whether an external secret has the given value. Secrets can't be read, so it compares the digests
// in a dry run of a rotation. If the operator may not rotate the secret, the result is false.
func hasValue(ctx context.Context, client clients.Cluster, name string, value []byte) (bool, error) {
	if len(value) == 0 {
		return false, nil
	}
	for _, ending := range []string{"", "\n"} { // as `echo` adds it; tasks get the value without it
		request := &api.RotateSecretRequest{Name: name, Value: []byte(string(value) + ending), Confirm: true} // dry run
		r, err := clients.Call(ctx, client.RotateSecret, request)
		switch {
		case err == nil && r.Digest == r.Replaced:
			return true, nil
		case err != nil && !slices.Contains(refusals, connect.CodeOf(err)):
			return false, fmt.Errorf("cannot compare secret %q with the file's value: %w", name, err)
		}
	}
	return false, nil
}

// projectSecrets returns the values of the stack's own secrets that Compose projects have, by name.
func projectSecrets(p *language.Projects) (map[string][]byte, error) {
	values := map[string][]byte{}
	for _, s := range p.Secrets {
		if !s.Own || !s.Known {
			continue
		}
		value, err := secretValue(s)
		if err != nil {
			return nil, err
		}
		values[s.Name] = value
	}
	return values, nil
}

// createImported creates the external secrets of a playbook that was made from flags, unless they exist.
func createImported(ctx context.Context, cmd *cobra.Command, client clients.Cluster, p *compose.Playbook) error {
	for _, s := range p.Secrets {
		value, err := secretValue(s)
		if err != nil {
			return err
		}
		if len(value) == 0 || s.Own {
			continue
		}
		_, err = clients.Call(ctx, client.PutSecret, &api.PutSecretRequest{Name: s.Name, Value: value})
		if connect.CodeOf(err) == connect.CodeAlreadyExists {
			continue
		}
		if err != nil {
			return fmt.Errorf("cannot create the secret %s of %s: %w", s.Name, s.Place, err)
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "Created the secret %s from %s.\n", s.Name, s.Place)
	}
	return nil
}

func secretValue(s compose.Secret) ([]byte, error) {
	if s.File == "" {
		return []byte(s.Value), nil
	}
	value, err := draft.SecretLimit.ReadFile(s.File)
	if errors.Is(err, fs.ErrNotExist) { // it keeps its value, as with from_file
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("cannot read the secret %s of %s: %w", s.Name, s.Place, err)
	}
	return value, nil
}
