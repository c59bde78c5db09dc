package clusterapi

import (
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/engine/state"
)

// createdNote says what follows from a value that was just set, or returns "" for an ordinary secret of the cluster.
func createdNote(v state.View, s *api.SecretValue) string {
	if note := unusedValueNote(v, s); note != "" {
		return note
	}
	switch {
	case s.Stack == wholeCluster && strings.Contains(s.Name, "/"):
		return fmt.Sprintf("no playbook can use secret %q, because that is neither a valid NAME nor STACK/NAME", s.Name)
	case s.Stack != wholeCluster && v.Stack(s.Stack) == nil:
		return fmt.Sprintf("there is no stack %q yet. Once it is deployed, it gets this value for "+
			"secret(%q, external = True)", s.Stack, s.Name)
	case s.Stack != wholeCluster && draft.RunningSecret(v, s.Stack, s.Name) == nil:
		return fmt.Sprintf("stack %q gets this value once it declares secret(%q, external = True)", s.Stack, s.Name)
	}
	return ""
}

// unusedValueNote says why a current value isn't used by the stack that it is meant for, or returns "".
func unusedValueNote(v state.View, s *api.SecretValue) string {
	switch originOf(s) {
	case setForCluster:
		return draft.LegacySecretAdvice(v, s.Name)
	case cameWithRelease:
		return ""
	}
	releaseSelectsClusterValue := spec.IsClusterSecret(draft.RunningSecret(v, s.Stack, s.Name))
	if releaseSelectsClusterValue || v.HasSecretUser(s.Stack, wholeCluster, s.Name) {
		return fmt.Sprintf("stack %q still uses the cluster's value of secret %q. It gets its own with its next "+
			"release: deploy it, or run `orch secret rotate %[1]s/%[2]s --from FILE`", s.Stack, s.Name)
	}
	return ""
}

// removedNote says what a stack gets now that its own value is removed.
func removedNote(v state.View, stack, name string) string {
	switch {
	case stack == wholeCluster:
		return ""
	case isPlaybookSecret(v, stack, name):
		return fmt.Sprintf("stack %q keeps this value, because its secret %q isn't external; "+
			"`orch secret rotate %[1]s/%[2]s` replaces it", stack, name)
	case v.CurrentSecret(wholeCluster, name) == nil:
		return fmt.Sprintf("the cluster has no secret %q, so stack %q needs a new value before it can be deployed "+
			"with it", name, stack)
	}
	return fmt.Sprintf("the next time that stack %q is deployed with secret %q, it gets the cluster's value",
		stack, name)
}
