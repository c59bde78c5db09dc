package daemon

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"runtime"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
)

// removingEngine calls a function before it responds to a request to leave.
type removingEngine struct {
	apiconnect.UnimplementedNodeServiceHandler
	beforeResponse func()
}

func (e removingEngine) Leave(
	context.Context, *connect.Request[api.LeaveRequest],
) (*connect.Response[api.LeaveResponse], error) {
	e.beforeResponse()
	return connect.NewResponse(&api.LeaveResponse{}), nil
}

// The cluster may refuse the session of the node that it has removed before it responds to the request to leave.
func TestTheDaemonOutlivesItsRequestToLeave(t *testing.T) {
	authority, err := ca.New()
	require.NoError(t, err)
	wallet, err := authority.Wallet(ca.Subject{Role: ca.Engine, ID: "e1"})
	require.NoError(t, err)
	running, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	folder := member(t, datadir.Settings{})
	d := &Daemon{folder: folder, log: slog.New(slog.DiscardHandler), wallet: wallet, cancel: cancel}

	_, handler := apiconnect.NewNodeServiceHandler(removingEngine{beforeResponse: func() {
		d.refused(api.ReasonRemoved)
		// The response is delayed until the daemon has either ended, or is waiting for this request.
		for running.Err() == nil && d.leaveRequests.TryRLock() {
			d.leaveRequests.RUnlock()
			runtime.Gosched()
		}
	}})
	engine := httptest.NewUnstartedServer(handler)
	engine.TLS = wallet.Server()
	engine.EnableHTTP2 = true
	engine.StartTLS()
	defer engine.Close()
	peer := &api.Peer{NodeId: "e1", Name: "e1", Address: engine.Listener.Addr().String()}
	require.NoError(t, d.folder.SetEngines([]*api.Peer{peer}))

	_, err = host{d}.LeaveCluster(running, connect.NewRequest(&api.LeaveClusterRequest{}))
	require.NoError(t, err)
	require.ErrorIs(t, context.Cause(running), errLeft)
}
