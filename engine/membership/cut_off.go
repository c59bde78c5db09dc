package membership

import (
	"context"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/membership/quorum"
	"orch/engine/security/ca"
)

// Raft can't tell an engine that is cut off from the leader whether the others still have one. Its announcements can,
// because any engine forwards them.

// Announce implements api.NodeService. It lets both the leader and the caller know which way the announcement took.
func (s NodeService) Announce(
	ctx context.Context, r *connect.Request[api.AnnounceRequest],
) (*connect.Response[api.AnnounceResponse], error) {
	v := s.Member.Store.View()
	r.Msg.Through = "" // the connection says which way it came, whatever the message claims
	if peer, isForwarded := ca.Forwarder(ctx); isForwarded {
		r.Msg.Through = v.Node(peer.ID).GetName()
	}
	response, err := s.Server.Announce(ctx, r)
	if err != nil {
		return nil, err
	}
	response.Msg.Leader = v.Node(s.Member.ID).GetName()
	response.Msg.Through = r.Msg.Through
	return response, nil
}

// noteContact records the outcome of an announcement. response is nil if that has failed.
func (m *Member) noteContact(response *api.AnnounceResponse) {
	// A response from the time when raft had a leader proves nothing later: that leader may have died.
	if response == nil || m.hasLeader() {
		m.contact.Store(nil)
		return
	}
	m.contact.Store(&quorum.Contact{At: time.Now(), Leader: response.Leader, Through: response.Through})
}

// whyCutOff tells a caller that the cluster has a leader which this engine doesn't follow. It returns "" if this engine
// follows one, or knows of none.
func (m *Member) whyCutOff(caller ca.Identity) string {
	last := m.contact.Load()
	isJoining := len(m.Store.Members()) == 0 // the leader sends it nothing until it has added it
	if last == nil || m.hasLeader() || isJoining {
		return ""
	}
	contact := *last
	if !caller.Verified { // strangers don't get the engines' names
		contact = quorum.Contact{At: last.At}
	}
	return quorum.CutOff(m.Folder.Membership().GetName(), contact, time.Now())
}

// anyOperator is the caller for texts that only operators get.
var anyOperator = ca.Identity{Verified: true}

// IsCutOff reports whether the cluster is known to have a leader that this engine doesn't follow.
func (m *Member) IsCutOff() bool { return m.whyCutOff(anyOperator) != "" }
