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
	if need == api.MethodPolicy_NOBODY || level(role) < need && need != api.MethodPolicy_ANY_OPERATOR {
		return false
	}
	if len(stacks) == 0 {
		return Covers(patterns, "")
	}
	return !slices.ContainsFunc(stacks, func(stack string) bool { return !Covers(patterns, stack) })
}

// Covers reports whether an operator's patterns include a stack. Empty is what belongs to the whole cluster.
func Covers(patterns []string, stack string) bool {
	return len(patterns) == 0 || stack != "" && slices.ContainsFunc(patterns, func(pattern string) bool {
		ok, err := path.Match(pattern, stack)
		return ok && err == nil
	})
}
