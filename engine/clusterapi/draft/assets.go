package draft

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// searchesAssets is the command set since which agents ask the other versions for a route's assets.
const searchesAssets = 14

// assetsWarnings names the nodes that serve the stack's routes, but ignore their assets.
func assetsWarnings(v state.View, stack *api.StackSpec) []string {
	if !slices.ContainsFunc(stack.Services, spec.HasAssets) {
		return nil
	}
	var outdated []string
	for _, n := range v.NodesBefore(searchesAssets) {
		if api.ServesRoutes(n.Labels) && n.Facts != nil { // without facts, it has never connected
			outdated = append(outdated, n.Name)
		}
	}
	if len(outdated) == 0 {
		return nil
	}
	slices.Sort(outdated)
	return []string{fmt.Sprintf("warning: the version on %s is too old for the assets of routes, so requests that "+
		"arrive there may get status 404 during an update: run `orch upgrade`", strings.Join(outdated, ", "))}
}
