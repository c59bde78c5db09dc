package examiner_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/monitor/examiner"
)

// leaderless is an engine that knows no leader.
type leaderless struct{ *engine }

func (leaderless) Info(
	context.Context, *connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	return connect.NewResponse(&api.InfoResponse{Cluster: &api.Cluster{VolumesRecorded: true}}), nil
}

func (leaderless) ListVolumes(
	context.Context, *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	return nil, connect.NewError(connect.CodeUnavailable, errors.New("no leader"))
}

func TestGatherWorksWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		evidence, err := examiner.Gather(t.Context(), leaderless{start(t)})
		require.NoError(t, err)
		require.Len(t, evidence.Nodes, 5)
	})
}
