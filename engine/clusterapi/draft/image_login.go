package draft

import (
	"context"
	"fmt"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/security/registry"
	"orch/engine/security/seal"
	"orch/engine/state"
)

// imageLogin is the login with which nodes resolve a tag.
type imageLogin struct {
	view  state.View
	key   seal.Key
	stack string
	row   *api.RegistryLogin // nil: the stack has none for the tag's registry
	// The caller may not deploy the stack, so its request must not bring the login to a node that couldn't ask for it.
	isBlind bool
}

func (b *Builder) loginFor(ctx context.Context, use *imageUse) imageLogin {
	v := b.View()
	row := registry.Select(v.RegistryLogins(), registry.HostOf(use.image), use.stack)
	isBlind := row != nil && !registry.CanDeploy(v, ca.From(ctx), use.stack)
	return imageLogin{view: v, key: b.Key, stack: use.stack, row: row, isBlind: isBlind}
}

func (l imageLogin) isWithheldFrom(n *api.Node) bool {
	return l.isBlind && !registry.Runs(l.view, n.Id, l.stack)
}

// sortNodes returns nodes with those first that may have the login.
func (l imageLogin) sortNodes(nodes []*api.Node) []*api.Node {
	return matchingFirst(nodes, func(n *api.Node) bool { return !l.isWithheldFrom(n) })
}

// credentialFor returns the credential for a query to a node, or why the node doesn't get it.
func (l imageLogin) credentialFor(n *api.Node) (*api.RegistryCredential, error) {
	if l.isWithheldFrom(n) {
		return nil, fmt.Errorf("the cluster's login for %s was not used, because you may not deploy stack %s and "+
			"the node doesn't run it", l.row.Host, l.stack)
	}
	// Without a login, this returns nil and no error.
	return registry.Open(l.key, l.row)
}
