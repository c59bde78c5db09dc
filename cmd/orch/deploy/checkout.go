package deploy

import (
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"orch/cmd/internal/build"
	"orch/cmd/orch/language"
	"orch/engine/api"
)

// checkoutOf returns where the playbook at path is deployed from, and which variables it has there.
func checkoutOf(cmd *cobra.Command, path string, envFiles []string, r *language.Evaluated) (*api.Checkout, error) {
	checkout, err := build.Checkout(cmd.Context(), cmd.ErrOrStderr(), path, envFiles)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(r.Projects.IsSet)) {
		if r.Projects.IsSet[name] {
			checkout.SetVariables = append(checkout.SetVariables, name)
		} else {
			checkout.UnsetVariables = append(checkout.UnsetVariables, name)
		}
	}
	return checkout, nil
}
