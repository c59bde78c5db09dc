package deploy

import (
	"fmt"
	"path"
	"slices"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/build"
	"orch/cmd/internal/clients"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

func pruneFlag(cmd *cobra.Command, prune *[]string) {
	cmd.Flags().StringArrayVar(prune, "prune", nil, "in a Compose project's writable folder, delete the deployed\n"+
		"files at `SERVICE:PATH` that this checkout lacks")
}

// deletedInGit returns the deployed files of writable folders that Git shows as deleted, as in ApplyRequest.prune. If
// Git can't tell, the files stay, and the engine names them. client is nil if no cluster runs.
func deletedInGit(cmd *cobra.Command, client clients.Cluster, r *language.Evaluated) (prune []string, err error) {
	if client == nil || len(r.Projects.Writable) == 0 {
		return nil, nil
	}
	history, err := clients.Call(cmd.Context(), client.ListReleases, &api.ListReleasesRequest{Stack: r.Spec.Name})
	if connect.CodeOf(err) == connect.CodeNotFound {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, folder := range r.Projects.Writable {
		service, mount := findProjectMount(r.Spec, folder.Volume)
		if mount == nil {
			continue // the playbook has left the project's service out
		}
		missing := missingFiles(spec.DeclaredVolume(r.Spec, folder.Volume), history.Releases)
		deleted, err := build.DeletedFiles(cmd.Context(), folder.Dir, missing)
		if err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "note: Git cannot account for every file that is missing from %s: %v\n",
				folder.Dir, err)
		}
		for _, name := range deleted {
			prune = append(prune, service+":"+path.Join(mount.Target, name))
		}
	}
	return prune, nil
}

// missingFiles returns the deployed files of a volume that the checkout lacks. releases has the newest first. Those
// since the last successful one count too, because their tasks may have delivered files before they failed.
func missingFiles(checkout *api.VolumeSpec, releases []*api.Release) map[string]build.FileOrigin {
	missing := map[string]build.FileOrigin{}
	for _, r := range releases {
		deployed := spec.DeclaredVolume(r.Spec, checkout.Name)
		for _, name := range spec.FilePaths(deployed) {
			if !slices.Contains(spec.FilePaths(checkout), name) {
				missing[name] = originOf(checkout.Name, name, releases)
			}
		}
		if deployed != nil && r.Outcome == api.OutcomeSucceeded {
			break // it has replaced the files of all earlier releases
		}
	}
	return missing
}

// originOf returns where a file of a volume has come from, according to the newest release that knows.
// That is for a shallow clone, whose history can't tell a file that a commit has deleted from one that was never in
// Git.
func originOf(volume, name string, releases []*api.Release) build.FileOrigin {
	for _, r := range releases {
		if slices.Contains(r.Source.GetUntracked(), path.Join(volume, name)) {
			return build.UnknownOrigin
		}
		// The rollback of one service mixes the files of two releases, so only a deployment's commit counts.
		matchesCommit := state.IsDeploy(r) && r.Source.GetCommit() != "" && !r.Source.Dirty
		if matchesCommit && slices.Contains(spec.FilePaths(spec.DeclaredVolume(r.Spec, volume)), name) {
			return build.FromCommit
		}
	}
	return build.UnknownOrigin
}

// untrackedFiles returns Source.untracked for a playbook.
func untrackedFiles(cmd *cobra.Command, r *language.Evaluated) (untracked []string) {
	for _, folder := range r.Projects.Writable {
		tracked, err := build.TrackedFiles(cmd.Context(), folder.Dir)
		if err != nil { // all files then count as untracked, so no later deployment deletes one because of this release
			fmt.Fprintf(cmd.ErrOrStderr(), "note: cannot tell which files Git tracks in %s: %v\n", folder.Dir, err)
		}
		for _, name := range spec.FilePaths(spec.DeclaredVolume(r.Spec, folder.Volume)) {
			if !slices.Contains(tracked, name) {
				untracked = append(untracked, path.Join(folder.Volume, name))
			}
		}
	}
	return untracked
}

// findProjectMount returns a mount of the volume that follows a folder, with its service. It is nil if there is none.
func findProjectMount(stack *api.StackSpec, volume string) (service string, mount *api.Mount) {
	for _, svc := range stack.Services {
		for _, m := range svc.Task.GetMounts() {
			if m.Source == volume && spec.ProjectVolume(stack, svc, m) != nil {
				return svc.Name, m
			}
		}
	}
	return "", nil
}
