package render

import (
	"strings"

	"orch/engine/api"
)

// NodeStatusReason returns why a node has its status, or "". The stored reason has the silence at the moment when the
// node was marked down, which would read as its whole silence.
func NodeStatusReason(n *api.Node) string {
	if strings.HasPrefix(n.StatusReason, "no heartbeat for ") { // clients only get the text of phrase.NoHeartbeat
		return "marked down after " + n.StatusReason
	}
	return n.StatusReason
}
