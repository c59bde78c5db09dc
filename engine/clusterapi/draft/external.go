package draft

import (
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// externalObjects refuses external networks and volumes that no node has.
func externalObjects(v state.View, stack *api.StackSpec) error {
	var problems []error
	check := func(origin, kind, name string, has func(*api.Node, string) bool) {
		known, found := false, false
		for _, node := range v.Nodes() {
			known = known || !has(node, name)
			found = found || spec.HasRuntime(node, api.RuntimeDocker) && has(node, name)
		}
		if known && !found {
			problems = append(problems, spec.Problem{Origin: origin, Text: fmt.Sprintf(
				"%s %q is external, and no node has it: run `docker %s create %s` on the nodes, "+
					"which notice it within 10s, or leave external out", kind, name, kind, name)})
		}
	}
	used := func(uses func(*api.TaskSpec) bool) bool {
		return slices.ContainsFunc(stack.Services, func(s *api.ServiceSpec) bool {
			return s.Task.GetRuntime() == api.RuntimeDocker && uses(s.Task)
		})
	}
	for _, n := range stack.Networks {
		if n.External && !spec.Elsewhere(n.Name) &&
			used(func(t *api.TaskSpec) bool { return slices.Contains(t.GetNetworks(), n.Name) }) {
			check(n.Origin, "network", n.Name, spec.HasNetwork)
		}
	}
	for _, vol := range stack.Volumes {
		if vol.External && !api.PerTask(vol.Name) &&
			used(func(t *api.TaskSpec) bool { return spec.Mounts(t, vol.Name) }) {
			check(vol.Origin, "volume", vol.Name, spec.HasVolume)
		}
	}
	return refusal(Blocked, errors.Join(problems...))
}
