package spec

import (
	"strings"

	"orch/engine/api"
	"orch/internal/lazyregexp"
)

var secretName = lazyregexp.New(`^[a-zA-Z0-9][a-zA-Z0-9._-]{0,62}$`)

// SplitSecretName splits STACK/NAME. Anything else is the name of a cluster's secret, and has no stack.
func SplitSecretName(text string) (stack, name string) {
	stack, name, _ = strings.Cut(text, "/")
	if IsName(stack) && secretName.MatchString(name) {
		return stack, name
	}
	return "", text
}

// IsClusterSecret reports whether a secret, which may be nil, has the cluster's value.
func IsClusterSecret(s *api.SecretSpec) bool { return s.GetExternal() && !s.GetOwn() }

// SecretOwner returns whose value a secret of a stack has: the stack's, or "" for the cluster's.
func SecretOwner(stack string, s *api.SecretSpec) string {
	if IsClusterSecret(s) {
		return ""
	}
	return stack
}
