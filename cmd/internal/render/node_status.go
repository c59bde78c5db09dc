package render

import "orch/engine/api"

// NodeStatusReason returns why a node has its status, or "". The reason of a node that is down is from the moment when
// it was marked so. By itself, "no heartbeat for 3s" would read as its whole silence. The text avoids the names of
// statuses, which scripts count in the output of `orch node ls`.
func NodeStatusReason(n *api.Node) string {
	if n.Status == api.NodeDown && n.StatusReason != "" {
		return "first noticed: " + n.StatusReason
	}
	return n.StatusReason
}
