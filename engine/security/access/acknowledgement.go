package access

import (
	"slices"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// AllowsAcknowledging reports whether an operator may acknowledge the problems of a stack. Those that belong to no
// stack, such as a node's, are for admins.
func AllowsAcknowledging(role string, patterns []string, stack string) bool {
	if stack == wholeCluster {
		return role == api.RoleAdmin
	}
	return highestPolicy(role) >= api.MethodPolicy_DEPLOYER && Covers(patterns, stack)
}

// mayChangeAcknowledgements returns an error unless an operator may acknowledge all problems in a change.
func mayChangeAcknowledgements(v state.View, id ca.Identity, c *api.ChangeAcknowledgements) error {
	isAdmin := id.Role != ca.Operator || id.Local || v.Operator(id.ID).GetRole() == api.RoleAdmin
	var stacks []string
	for _, a := range slices.Concat(c.GetPut(), c.GetDelete()) {
		if a.Stack == wholeCluster && !isAdmin {
			return deny("problem %s belongs to no stack, so only an admin may acknowledge it or withdraw that", a.Code)
		}
		stacks = append(stacks, a.Stack)
	}
	return mayChangeAll(v, id, stacks)
}
