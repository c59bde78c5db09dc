package daemon

import (
	"context"
	"net/http"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// `orch node rm n3` demotes the drained engine n3, and then removes it. On n3's own socket, no engine is left to
// forward the second request. So the daemon asks to leave the cluster instead, which every node may do.

// selfRemovalTimeout is how long after its demotion a drained host accepts that second request. Later, it may have
// tasks again, which a request to leave doesn't check.
const selfRemovalTimeout = time.Minute

// expectSelfRemoval starts selfRemovalTimeout if this host, whose demoted engine is about to stop, is drained.
func (d *Daemon) expectSelfRemoval() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.engine != nil && d.engine.Member.Store.View().Node(d.folder.ID).GetAvailability() == api.NodeDrain {
		d.selfRemovalUntil = time.Now().Add(selfRemovalTimeout)
	}
}

// serveDeleteNode serves DeleteNode on the socket.
func (d *Daemon) serveDeleteNode(w http.ResponseWriter, r *http.Request) {
	d.mu.Lock()
	isExpected := d.engine == nil && time.Now().Before(d.selfRemovalUntil)
	d.mu.Unlock()
	if !isExpected {
		d.serveCluster(w, r)
		return
	}
	connect.NewUnaryHandler(apiconnect.ClusterServiceDeleteNodeProcedure, d.removeSelf).ServeHTTP(w, r)
}

// removeSelf has the cluster remove this node. Like any removed host, it leaves once its session is refused.
func (d *Daemon) removeSelf(
	ctx context.Context, r *connect.Request[api.DeleteNodeRequest],
) (*connect.Response[api.DeleteNodeResponse], error) {
	if m := d.folder.Membership(); r.Msg.Node != m.GetName() && r.Msg.Node != d.folder.ID {
		return nil, workerError(m)
	}
	d.leaveRequests.RLock()
	defer d.leaveRequests.RUnlock()
	if err := d.requestLeave(ctx, r.Msg.AbandonVolumes); err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.DeleteNodeResponse{}), nil
}
