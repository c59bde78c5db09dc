package problem

import (
	"cmp"
	"fmt"

	"orch/engine/api"
)

// BrokenPath returns a failed check if there is evidence that a node is only down because the path between it and the
// leader is broken, or else nil. node and leader are names. checks has the results of the other nodes' network checks,
// including those that have passed, and may be empty.
func BrokenPath(node, leader string, engines []*api.EngineStatus, checks []*api.Finding) *api.Finding {
	evidence := cmp.Or(forwardedAnnouncements(node, engines), reachedByOthers(node, leader, checks))
	if evidence == "" {
		return nil
	}
	text := fmt.Sprintf("%s, so the path between %s and the leader %s is at fault", evidence, node, leader)
	if cause := checkOf(checks, leader, node, api.CheckARP); cause != nil {
		text += "; " + cause.Text
	}
	return &api.Finding{Node: node, Peer: leader, What: api.CheckPath, Text: text}
}

// forwardedAnnouncements describes an engine whose announcements only arrive through another one, or returns "".
func forwardedAnnouncements(node string, engines []*api.EngineStatus) string {
	through := firstMatch(engines, func(e *api.EngineStatus) bool { return e.Name == node }).GetThrough()
	if through == "" {
		return ""
	}
	return "orch runs there and reaches " + through
}

// reachedByOthers describes a node whose relay another node reaches although the leader doesn't, or returns "". The
// relay outlives orch's daemon, so this only shows that the host is up.
func reachedByOthers(node, leader string, checks []*api.Finding) string {
	// If the leader reaches the relay too, or hasn't tried, the daemon may simply have stopped.
	fromLeader := checkOf(checks, leader, node, api.CheckRelay)
	if fromLeader == nil || fromLeader.Ok {
		return ""
	}
	hasReached := func(f *api.Finding) bool { return f.Peer == node && f.What == api.CheckRelay && f.Ok }
	witness := firstMatch(checks, hasReached)
	if witness == nil {
		return ""
	}
	return "its host is up and " + witness.Node + " reaches it"
}

// checkOf returns the result of one node's check of another, or nil.
func checkOf(checks []*api.Finding, from, to, what string) *api.Finding {
	return firstMatch(checks, func(f *api.Finding) bool { return f.Node == from && f.Peer == to && f.What == what })
}

// brokenPathTo returns the evidence that a node is only cut off from the leader, or nil.
func (ev *Evidence) brokenPathTo(n *api.Node) *api.Finding {
	leader := ev.leaderName()
	// The network check has also seen the checks that passed, which the evidence lacks.
	return cmp.Or(checkOf(ev.Network, n.Name, leader, api.CheckPath), BrokenPath(n.Name, leader, ev.Info.Engines, nil))
}
