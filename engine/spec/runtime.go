package spec

import (
	"slices"

	"orch/engine/api"
)

// RuntimeError returns why a node can't use a runtime, or "" if it can or hasn't reported that runtime.
func RuntimeError(n *api.Node, runtime string) string {
	for _, r := range n.GetFacts().GetRuntimes() {
		if r.Name == runtime {
			return r.Error
		}
	}
	return ""
}

// IsUnwritable reports whether one of a node's runtimes is unusable only because a disk takes no writes.
func IsUnwritable(n *api.Node) bool {
	return slices.ContainsFunc(n.GetFacts().GetRuntimes(), (*api.RuntimeFacts).GetUnwritable)
}
