package problem

import "orch/engine/api"

// networkCauses are the failed network checks that make others fail. One fault would otherwise be reported by several
// checks on each node, most of which can only guess at its cause.
type networkCauses struct {
	hasBrokenLinks  map[string]bool // by node
	isAnsweringLate map[string]bool // by node: another one has found a delay to it
	isDelayed       map[nodePair]bool
	losesPackets    map[nodePair]bool // all large ones, or many of any size
	delayedPeers    map[string]int    // by node: to how many others it has found a delay
}

// nodePair has the names of two nodes in their order, because a fault between them affects both directions.
type nodePair [2]string

func pairOf(f *api.Finding) nodePair { return nodePair{min(f.Node, f.Peer), max(f.Node, f.Peer)} }

func networkCausesIn(all []*api.Finding) networkCauses {
	c := networkCauses{
		hasBrokenLinks: map[string]bool{}, isDelayed: map[nodePair]bool{}, losesPackets: map[nodePair]bool{},
		isAnsweringLate: map[string]bool{}, delayedPeers: map[string]int{},
	}
	for _, f := range all {
		if f.Ok {
			continue
		}
		switch f.What {
		case api.CheckLinks:
			c.hasBrokenLinks[f.Node] = true
		case api.CheckDelay:
			c.isDelayed[pairOf(f)] = true
			c.isAnsweringLate[f.Peer] = true
			c.delayedPeers[f.Node]++
		case api.CheckPackets:
			c.losesPackets[pairOf(f)] = true
		default: // it explains no other check
		}
	}
	return c
}

// hasCongestedLink reports whether a node's own link is the likely cause of its delays. Such a node finds a delay to
// several others, and each of those only finds one to it.
func (c networkCauses) hasCongestedLink(node string) bool { return c.delayedPeers[node] > 1 }

// explain reports whether another check has found the cause of a failed one.
func (c networkCauses) explain(f *api.Finding) bool {
	pair := pairOf(f)
	switch f.What {
	case api.CheckDelay:
		return c.hasCongestedLink(f.Peer) && !c.hasCongestedLink(f.Node)
	case api.CheckNode:
		return c.isAnsweringLate[f.Node]
	case api.CheckMesh, api.CheckPackets:
		return c.isDelayed[pair]
	case api.CheckRelay:
		return c.isDelayed[pair] || c.losesPackets[pair]
	case api.CheckOverlay:
		// Tasks that are cut off on their own node don't reply to other nodes either. Only their node knows why.
		return c.isDelayed[pair] || c.losesPackets[pair] || c.hasBrokenLinks[f.Peer]
	default:
		return false
	}
}
