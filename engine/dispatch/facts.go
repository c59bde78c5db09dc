package dispatch

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// completeFacts returns the facts to store when a node's agent has reported some.
//
// An agent that starts while Docker is slow connects without its runtimes, and reports them a few seconds later. Until
// then, the node keeps the programs that it had. Otherwise the scheduler would conclude that it has no Docker, and a
// deploy right after a restart would be refused. A runtime's error isn't kept, because the restart may have followed a
// repair: without runtimes, a deploy waits for the report.
func completeFacts(n *api.Node, reported *api.NodeFacts) *api.NodeFacts {
	if reported == nil || len(reported.Runtimes) > 0 {
		return reported // there is nothing to complete
	}
	known := n.GetFacts().GetRuntimes()
	if slices.ContainsFunc(known, func(r *api.RuntimeFacts) bool { return r.Error != "" }) {
		return reported
	}
	f := proto.CloneOf(reported)
	f.Runtimes, f.Restic = known, cmp.Or(f.Restic, n.GetFacts().GetRestic())
	return f
}
