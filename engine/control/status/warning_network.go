package status

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// NetworkSwitchWarnings returns a warning for each network that has become external under the same name, or has ceased
// to be, while tasks stay on the old one. A version only has the names of its networks, so neither change starts a
// rollout. The warning goes by the state, so later plans repeat it until the tasks have switched.
func NetworkSwitchWarnings(v state.View, stack *api.StackSpec) (all []string) {
	advice := fmt.Sprintf("To switch, run `orch stack stop %s`, and then deploy again.", stack.Name)
	if hasEnginesThatCannotSwitch(v) {
		advice += " Upgrade all engines first."
	}
	for _, n := range stack.Networks {
		switch {
		case spec.IsDockerNetwork(n) && staysOnOwnNetwork(v, stack, n.Name):
			all = append(all, fmt.Sprintf("network %q is declared as external, but all tasks, even new ones, "+
				"stay on the stack's own network of that name. %s", n.Name, advice))
		case !n.External && staysOnDockerNetwork(v, stack, n.Name):
			all = append(all, fmt.Sprintf("network %q is no longer external, but running tasks stay on "+
				"Docker's network of that name, while new ones join the stack's own. %s", n.Name, advice))
		}
	}
	return all
}

// networkSwitchWarning returns the first of the NetworkSwitchWarnings that applies to the running service, or "".
func (s *summary) networkSwitchWarning() string {
	if s.Ready == 0 || s.svc.Spec.Mode == api.ModeJob {
		return ""
	}
	alone := &api.StackSpec{
		Name:     s.svc.Stack,
		Networks: s.view.Release(s.svc.Stack, s.svc.Release).GetSpec().GetNetworks(),
		Services: []*api.ServiceSpec{s.svc.Spec},
	}
	if all := NetworkSwitchWarnings(s.view, alone); len(all) > 0 {
		return strings.TrimSuffix(all[0], ".")
	}
	return ""
}

func hasEnginesThatCannotSwitch(v state.View) bool {
	return v.Cluster().GetVersion() < state.SwitchesToExternal
}

// staysOnOwnNetwork reports whether services that ask for Docker's network get the stack's own one instead.
func staysOnOwnNetwork(v state.View, stack *api.StackSpec, network string) bool {
	if v.Network(state.NetworkID(stack.Name, network)) == nil {
		return false
	}
	if !hasEnginesThatCannotSwitch(v) && v.CanSwitchToExternal(stack.Name, network) {
		return false
	}
	joins := func(s *api.ServiceSpec) bool { return slices.Contains(s.Task.GetNetworks(), network) }
	return slices.ContainsFunc(stack.Services, joins)
}

// staysOnDockerNetwork reports whether a task has joined a network while it was Docker's, and isn't to be replaced.
func staysOnDockerNetwork(v state.View, stack *api.StackSpec, network string) bool {
	for _, s := range stack.Services {
		if !slices.Contains(s.Task.GetNetworks(), network) {
			continue
		}
		for _, t := range v.TasksOf(spec.ServiceID(stack.Name, s.Name)) {
			// In a network of orch's, a task only gets a node once it has an address.
			isOnDockers := t.Addresses[network] == "" && t.NodeId != ""
			if isOnDockers && state.Wanted(t) && t.Version == spec.Version(s.Task) {
				return true
			}
		}
	}
	return false
}
