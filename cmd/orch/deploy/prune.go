package deploy

import (
	"fmt"
	"path"

	"github.com/spf13/cobra"

	"orch/cmd/internal/build"
	"orch/cmd/orch/language"
	"orch/engine/api"
	"orch/engine/spec"
)

func pruneFlag(cmd *cobra.Command, prune *[]string) {
	cmd.Flags().StringArrayVar(prune, "prune", nil, "in a Compose project's writable folder, delete the deployed\n"+
		"files at `SERVICE:PATH` that this checkout lacks")
}

// deletedInGit returns the deployed files of writable folders that Git shows as deleted, as in ApplyRequest.prune. If
// Git can't tell, the files stay, and the engine names them.
func deletedInGit(cmd *cobra.Command, r *language.Evaluated) (prune []string) {
	for _, missing := range r.Projects.Missing {
		service, mount := findProjectMount(r.Spec, missing.Volume)
		if mount == nil {
			continue // the playbook has left the project's service out
		}
		deleted, err := build.DeletedFiles(cmd.Context(), missing.Dir, missing.Paths)
		if err != nil {
			fmt.Fprintf(cmd.ErrOrStderr(), "note: cannot tell which files were deleted from %s: %v\n", missing.Dir, err)
		}
		for _, name := range deleted {
			prune = append(prune, service+":"+path.Join(mount.Target, name))
		}
	}
	return prune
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
