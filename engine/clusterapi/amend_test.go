package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestTwoOperatorsWhoConfirmOneRollbackGoBackOnce(t *testing.T) {
	s, ctx := newShop(t), t.Context()
	s.run(s.push("s", "1", amd64, "one"))
	s.run(s.push("s", "2", amd64, "two"))
	s.run(s.push("s", "3", amd64, "three"))
	dryRun := &api.RollbackServiceRequest{Service: "s/web", Confirm: true}
	preview, err := s.RollbackService(ctx, connect.NewRequest(dryRun))
	require.NoError(t, err)
	confirmed := &api.RollbackServiceRequest{Service: "s/web", ExpectedRelease: preview.Msg.Repeats}

	_, err = s.RollbackService(ctx, connect.NewRequest(confirmed))
	require.NoError(t, err)
	require.NoError(t, s.world.Advance(time.Hour))
	_, err = s.RollbackService(ctx, connect.NewRequest(confirmed))
	require.ErrorContains(t, err, "would now go to release 1 instead of 2")
	require.EqualValues(t, 4, s.View().Stack("s").Release)
}
