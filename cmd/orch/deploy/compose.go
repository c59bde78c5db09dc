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

// forCluster is evaluateFor for a deployment or its plan. It refuses the mounts whose variables are unset, and prints
// the notes about Compose projects.
func forCluster(
	cmd *cobra.Command, client clients.Cluster, in *language.ParamFlags, path string, r *language.Evaluated,
	keep bool,
) (*language.Evaluated, error) {
	r, err := evaluateFor(cmd, client, in, path, r, keep)
	if err != nil {
		return nil, err
	}
	stack, params := r.Spec, ""
	if keep && len(r.Projects.Files) > 0 {
		if stack, params, err = evaluateKept(cmd.Context(), client, r.Result); err != nil {
			return nil, err
		}
		in.NoteKept(cmd.Context(), path, r, params)
	}
	if err := r.Projects.RefuseUnset(cmd, stack, params); err != nil {
		return nil, err
	}
	r.Projects.PrintNotes(cmd)
	return r, keepReleasedLibrary(cmd.Context(), client, r.Result)
}

// evaluateFor returns the result of a playbook for the cluster that it is deployed to. Only its Compose projects depend
// on the cluster. client is nil if there is none yet. keep is --keep.
func evaluateFor(
	cmd *cobra.Command, client clients.Cluster, in *language.ParamFlags, path string, r *language.Evaluated,
	keep bool,
) (*language.Evaluated, error) {
	if len(r.Projects.Files) == 0 {
		return r, nil
	}
	t := compose.Target{Local: clients.CanHost()}
	var err error
	if client != nil {
		if t, err = composeTarget(cmd.Context(), client, r); err != nil {
			return nil, fmt.Errorf("cannot find out how stack %s is deployed: %w", r.Spec.Name, err)
		}
	}
	if rebuild, _ := cmd.Flags().GetBool("rebuild"); !rebuild { // not every command has the flag
		t.FindUnbuilt(r.Spec)
	}
	if err := chooseBuilds(cmd.Context(), client, &t, r, keep); err != nil {
		return nil, err
	}
	// The first evaluation knew nothing about the cluster. It stands unless there is something to know.
	hasClusterState := t.Stack != nil || len(t.Secrets)+len(t.Volumes)+len(t.Builds) > 0
	if t.Local || t.OldEngines || hasClusterState {
		if r, err = in.EvaluateFor(cmd, path, r, t); err != nil {
			return nil, err
		}
	}
	next := r.Spec
	if keep && t.Deferred() > 0 {
		if next, _, err = evaluateKept(cmd.Context(), client, r.Result); err != nil {
			return nil, err
		}
	}
	if t.DropChanged(next) {
		return in.EvaluateFor(cmd, path, r, t)
	}
	return r, nil
}

// composeTarget asks a cluster for what the import of Compose projects needs to know.
func composeTarget(ctx context.Context, client clients.Cluster, r *language.Evaluated) (compose.Target, error) {
	var t compose.Target
	if err := findDeployedStack(ctx, client, &t, r); err != nil {
		return t, err
	}
	info, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
	if err != nil {
		return t, err
	}
	t.OldEngines = info.Cluster.GetVersion() < compose.CorrectedSet
	volumes, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{Stack: r.Spec.Name})
	if err == nil {
		t.Volumes = compose.VolumeUsers(volumes.Volumes)
	} else if connect.CodeOf(err) != connect.CodeNotFound {
		return t, err
	}
	contextName, err := clients.CurrentContext()
	if err != nil {
		return t, err
	}
	if contextName == "" { // the cluster of this machine, which other hosts may have joined
		nodes, err := clients.Call(ctx, client.ListNodes, &api.ListNodesRequest{})
		if err != nil {
			return t, err
		}
		t.Local = len(nodes.Nodes) <= 1
	}
	err = addSecrets(ctx, client, &t, cmp.Or(t.Stack.GetName(), r.Spec.Name), r.Projects.Secrets)
	return t, err
}

// findDeployedStack tells a target how its stack is deployed, under its name or else under the project's former name.
func findDeployedStack(ctx context.Context, client clients.Cluster, t *compose.Target, r *language.Evaluated) error {
	for _, stack := range []string{r.Spec.Name, r.Projects.FormerName} {
		if t.Stack != nil || stack == "" {
			continue
		}
		list, err := clients.Call(ctx, client.ListReleases, &api.ListReleasesRequest{Stack: stack})
		if connect.CodeOf(err) == connect.CodeNotFound {
			continue
		}
		if err != nil {
			return err
		}
		t.Stack = currentRelease(list.Releases).GetSpec()
		if stack != r.Spec.Name && compose.IsOtherProject(t.Stack, r.Spec.Name) {
			t.Stack = nil
		}
		t.ReadReleases(list.Releases)
	}
	return nil
}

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
		isOwn := func(service string) bool { return strings.HasPrefix(service, t.Stack.GetName()+"/") }
		servesOnlyOthers := len(s.Services) > 0 && !slices.ContainsFunc(s.Services, isOwn)
		// An entry says that the secret can be used. It becomes true below if the values are the same.
		if s.Stack == "" && !servesOnlyOthers {
			t.Secrets[s.Name] = false
		} else if s.Stack == stack && s.External {
			t.Secrets[s.Name] = false
			t.OwnValues[s.Name] = stack + "/" + s.Name
		}
	}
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

// hasValue reports whether an external secret has a value. For an operator who may not ask, it hasn't.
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
