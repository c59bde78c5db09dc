package spec

import (
	"slices"

	"orch/engine/api"
)

// Runtime returns what a node has reported about a runtime, or nil.
func Runtime(n *api.Node, name string) *api.RuntimeFacts {
	for _, r := range n.GetFacts().GetRuntimes() {
		if r.Name == name {
			return r
		}
	}
	return nil
}

// HasRuntime reports whether a node can use a runtime.
func HasRuntime(n *api.Node, name string) bool {
	r := Runtime(n, name)
	return r != nil && r.Error == ""
}

// RuntimeError returns why a node can't use a runtime, or "" if it can or hasn't reported that runtime.
func RuntimeError(n *api.Node, runtime string) string { return Runtime(n, runtime).GetError() }

// IsUnwritable reports whether one of a node's runtimes is unusable only because a disk takes no writes.
func IsUnwritable(n *api.Node) bool {
	return slices.ContainsFunc(n.GetFacts().GetRuntimes(), (*api.RuntimeFacts).GetUnwritable)
}
