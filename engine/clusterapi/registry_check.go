package clusterapi

import (
	"context"
	"fmt"
	"time"

	"orch/engine/api"
	"orch/engine/security/registry"
	"orch/engine/spec"
	"orch/engine/state"
)

// registryLoginTimeout is a little longer than a node waits for the registry.
const registryLoginTimeout = 5 * time.Second

// checkRegistryLogin has one node try a stored login. More attempts with a wrong password could lock the account.
func (s *Server) checkRegistryLogin(
	ctx context.Context, login *api.RegistryLogin, c *api.RegistryCredential,
) *api.RegistryLoginCheck {
	n := nodeToTryLogin(s.Store.View(), login)
	if n == nil {
		return &api.RegistryLoginCheck{Problem: "Docker isn't available on any engine or any node that runs its stacks"}
	}
	ctx, cancel := context.WithTimeout(ctx, registryLoginTimeout)
	defer cancel()
	query := &api.RegistryLoginQuery{Host: login.Host, Credential: c}
	answer, err := s.Nodes.Ask(ctx, n.Id, &api.Ask{What: &api.Ask_RegistryLogin{RegistryLogin: query}})
	if err != nil {
		return &api.RegistryLoginCheck{Problem: err.Error()}
	}
	check := answer.GetRegistryLogin()
	if check == nil {
		return &api.RegistryLoginCheck{Problem: "node " + n.Name + " did not answer"}
	}
	if check.Problem != "" {
		check.Problem = fmt.Sprintf("node %s: %s", n.Name, check.Problem)
	}
	return check
}

// nodeToTryLogin returns a node that can try a login, or nil. It prefers an active one, because a node that takes no
// tasks may not be set up for the registry.
func nodeToTryLogin(v state.View, login *api.RegistryLogin) *api.Node {
	var inactive *api.Node
	for _, n := range v.Nodes() {
		canPull := n.Status == api.NodeUp && spec.HasRuntime(n, api.RuntimeDocker)
		if !canPull || !registry.MayTry(v, n, login) {
			continue
		}
		if n.Availability == api.NodeActive {
			return n
		}
		inactive = n
	}
	return inactive
}
