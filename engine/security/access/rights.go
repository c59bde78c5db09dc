package access

import (
	"path"
	"slices"

	"orch/engine/api"
)

// Allows reports whether Check and MayChange let an operator call a procedure that changes some stacks. Without stacks,
// it changes what belongs to the whole cluster. Clients use it to offer only what the engine accepts, with the role and
// the patterns from api.InfoResponse.
func Allows(role string, patterns []string, procedure string, stacks ...string) bool {
	need := api.PolicyOf(procedure).GetCaller()
	if need == api.MethodPolicy_NOBODY {
		return false
	}
	// Policies are compared by their numbers. ANY_OPERATOR has a higher one than ADMIN, although it needs no role.
	if need != api.MethodPolicy_ANY_OPERATOR && highestPolicy(role) < need {
		return false
	}
	if len(stacks) == 0 {
		return Covers(patterns, wholeCluster)
	}
	for _, stack := range stacks {
		if !Covers(patterns, stack) {
			return false
		}
	}
	return true
}

// wholeCluster takes the place of a stack's name for what belongs to no stack, such as nodes and operators.
const wholeCluster = ""

// Covers reports whether an operator's patterns include a stack. The empty name stands for the whole cluster.
func Covers(patterns []string, stack string) bool {
	if len(patterns) == 0 {
		return true // the operator isn't limited to stacks
	}
	if stack == wholeCluster {
		return false // not even with the pattern *
	}
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, err := path.Match(pattern, stack)
		return ok && err == nil
	})
}
