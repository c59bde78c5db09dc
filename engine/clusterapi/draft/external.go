package draft

import (
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// checkExternalObjects refuses external networks and volumes that no node has.
func checkExternalObjects(v state.View, stack *api.StackSpec) error {
	var problems []error
	for _, n := range stack.Networks {
		if !spec.IsDockerNetwork(n) {
			continue
		}
		joinsIt := func(t *api.TaskSpec) bool { return slices.Contains(t.GetNetworks(), n.Name) }
		if hasContainer(stack, joinsIt) && isKnownToBeMissing(v, n.Name, spec.MayHaveNetwork) {
			problems = append(problems, missingExternal(n.Origin, "network", n.Name))
		}
	}
	for _, vol := range stack.Volumes {
		if !vol.External || api.PerTask(vol.Name) {
			continue // a name with placeholders is only known once its task is
		}
		mountsIt := func(t *api.TaskSpec) bool { return spec.Mounts(t, vol.Name) }
		if hasContainer(stack, mountsIt) && isKnownToBeMissing(v, vol.Name, spec.MayHaveVolume) {
			problems = append(problems, missingExternal(vol.Origin, "volume", vol.Name))
		}
	}
	return refusal(Blocked, errors.Join(problems...))
}

// hasContainer reports whether a stack has a task that runs in Docker and matches.
func hasContainer(stack *api.StackSpec, matches func(*api.TaskSpec) bool) bool {
	return slices.ContainsFunc(stack.Services, func(s *api.ServiceSpec) bool {
		return s.Task.GetRuntime() == api.RuntimeDocker && matches(s.Task)
	})
}

// isKnownToBeMissing reports whether some node says that it lacks a network or a volume, and no node with Docker may
// have it. mayHave is also true for a node that doesn't report such objects.
func isKnownToBeMissing(v state.View, name string, mayHave func(*api.Node, string) bool) bool {
	someNodeLacksIt := false
	for _, node := range v.Nodes() {
		if !mayHave(node, name) {
			someNodeLacksIt = true
		} else if spec.HasRuntime(node, api.RuntimeDocker) {
			return false
		}
	}
	return someNodeLacksIt
}

func missingExternal(origin, kind, name string) error {
	return spec.Problem{Origin: origin, Text: fmt.Sprintf(
		"%s %q is external, and no node has it: run `docker %s create %s` on the nodes, "+
			"which notice it within 10s, or leave external out", kind, name, kind, name)}
}
