package daemon

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/datadir"
	"orch/engine/membership/enginepool"
	"orch/engine/monitor/problem"
	"orch/engine/security/ca"
	"orch/internal/wake"
)

// host implements api.HostService on the daemon's socket.
type host struct{ d *Daemon }

func (h host) Status(
	context.Context, *connect.Request[api.HostStatusRequest],
) (*connect.Response[api.HostStatus], error) {
	d := h.d
	m := d.folder.Membership()
	s := &api.HostStatus{
		NodeId: d.folder.ID, Role: m.GetRole(), Name: m.GetName(),
		ClusterId: m.GetClusterId(), ClusterName: m.GetClusterName(), Engines: m.GetEngines(),
		Version: d.cfg.Version, Pid: int32(os.Getpid()),
	}
	_, address := d.address()
	d.mu.Lock()
	defer d.mu.Unlock()
	s.State, s.Reason = d.state, d.reason
	if s.Reason == "" && address.Lost {
		s.Reason = problem.LostAddress(address.Host, address.Own) + "; " + problem.AdvertiseHint
	}
	if d.engine != nil {
		s.Address = d.engine.Address()
		if why := d.engine.Member.NoQuorum(); why != "" && s.State == api.HostStarting {
			s.NoQuorum, s.Reason = true, cmp.Or(s.Reason, why)
		}
	}
	if d.wallet != nil {
		if leaf := d.wallet.Leaf(); leaf != nil {
			s.CertificateUntil = timestamppb.New(leaf.NotAfter)
		}
	}
	return connect.NewResponse(s), nil
}

func (h host) Unlock(
	_ context.Context, r *connect.Request[api.UnlockRequest],
) (*connect.Response[api.UnlockResponse], error) {
	key, err := datadir.ParseUnlockKey(r.Msg.Key)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	if err := h.d.folder.Unlock(key); err != nil {
		return nil, connect.NewError(connect.CodePermissionDenied, err)
	}
	h.d.mu.Lock()
	defer h.d.mu.Unlock()
	if h.d.state == api.HostLocked {
		h.d.state, h.d.reason = api.HostStarting, ""
		close(h.d.unlocked)
	}
	return connect.NewResponse(&api.UnlockResponse{}), nil
}

func (h host) LeaveCluster(
	ctx context.Context, r *connect.Request[api.LeaveClusterRequest],
) (*connect.Response[api.LeaveClusterResponse], error) {
	d := h.d
	d.leaveRequests.RLock()
	defer d.leaveRequests.RUnlock()
	if d.folder.Membership() == nil {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New("this host is in no cluster"))
	}
	response := &api.LeaveClusterResponse{}
	if err := d.requestLeave(ctx, r.Msg.AbandonVolumes); err != nil {
		if !r.Msg.Force {
			return nil, err
		}
		d.log.Warn("leaving without the cluster's consent", "error", err)
		response.Refusal = err.Error()
	}
	d.startLeaving()
	// The response is still sent: Close waits for requests in progress.
	if err := d.depart(); err != nil {
		return nil, err
	}
	return connect.NewResponse(response), nil
}

// requestTimeout bounds a request to the cluster to remove this node.
const requestTimeout = 20 * time.Second

// requestLeave asks the cluster to remove this node.
func (d *Daemon) requestLeave(ctx context.Context, abandonVolumes bool) error {
	d.mu.Lock()
	e, unlocked := d.engine, d.wallet != nil
	d.mu.Unlock()
	if !unlocked {
		return connect.NewError(connect.CodeFailedPrecondition, datadir.ErrLocked)
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if e != nil {
		e.Member.HandOver() // another engine has to remove this one from the voters
	}
	client, done := d.nodeService()
	defer done()
	for {
		_, err := client.Leave(ctx, connect.NewRequest(&api.LeaveRequest{AbandonVolumes: abandonVolumes}))
		// Right after the handover, another engine may still forward the request to this one.
		if apiconnect.ReasonOf(err) != api.ReasonAgain || !wake.Sleep(ctx, 50*time.Millisecond) {
			return err
		}
	}
}

// nodeService returns a client of the cluster's engines that authenticates as
// this node. Unless this host's engine leads, it uses the others, since its own
// may be the one that fails.
func (d *Daemon) nodeService() (apiconnect.NodeServiceClient, func()) {
	others := func() []string {
		all := d.engines()
		d.mu.Lock()
		defer d.mu.Unlock()
		if d.engine != nil && !d.engine.Leads() && len(all) > 1 {
			return all[1:] // this host's engine comes first
		}
		return all
	}
	h := enginepool.New(others, d.wallet.Client(ca.ProtoHTTP))
	return apiconnect.NewNodeServiceClient(h, enginepool.URL, connect.WithGRPC()), h.CloseIdleConnections
}
