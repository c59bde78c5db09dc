package deploy

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/build"
	"orch/cmd/internal/clients"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/playbooks/compose"
)

// purpose is what a playbook is evaluated for.
type purpose struct {
	keep        bool // --keep
	startsTasks bool // a plan doesn't, and neither does --no-start
}

// forCluster is evaluateFor for a deployment or its plan. It refuses folders with keys and the mounts whose variables
// are unset, checks for images that nobody has built, and prints the notes about Compose projects.
func forCluster(
	cmd *cobra.Command, client clients.Cluster, in *language.ParamFlags, path string, r *language.Evaluated,
	p purpose,
) (*language.Evaluated, error) {
	r, err := evaluateFor(cmd, client, in, path, r, p.keep)
	if err != nil {
		return nil, err
	}
	stack, params := r.Spec, ""
	if p.keep && len(r.Projects.Files) > 0 {
		if stack, params, err = evaluateKept(cmd.Context(), client, r.Result); err != nil {
			return nil, err
		}
		in.NoteKept(cmd.Context(), path, r, params)
	}
	secretFiles := build.SecretFiles(stack, filepath.Dir(path), r.Projects.SecretFiles()...)
	keepKeysOutOfGit(cmd.Context(), filepath.Dir(path), secretFiles)
	if err := refuseKeysInFolders(stack, secretFiles); err != nil {
		return nil, err
	}
	if err := r.Projects.RefuseUnset(cmd, stack, params); err != nil {
		return nil, err
	}
	if err := checkMissingImages(cmd, client, r, stack, p); err != nil {
		return nil, err
	}
	r.Projects.PrintNotes(cmd)
	return r, keepReleasedLibrary(cmd, client, r.Result)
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
		if err := in.RefuseOverride(r); err != nil && !t.Local {
			return nil, err
		}
	}
	// An earlier orch may have deployed a service without building it. It stays so, unless --rebuild asks for builds.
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
	// Deployed services keep an older translation, so that an upgrade restarts nothing. Only this result shows which of
	// them restart anyway. Those get the current translation, which takes one more evaluation.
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
		// The former name may belong to another project's stack, which this deployment would replace.
		if stack != r.Spec.Name && compose.IsOtherProject(t.Stack, r.Spec.Name) {
			t.Stack = nil
			continue
		}
		t.ReadReleases(list.Releases)
	}
	return nil
}
