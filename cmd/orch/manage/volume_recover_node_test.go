package manage

import (
	"context"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// recoveringCluster has a volume that an operation has taken from n1 to n2.
type recoveringCluster struct {
	clients.Cluster
	op *api.VolumeOperation
}

func (c recoveringCluster) ListVolumes(
	_ context.Context, r *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	v := &api.VolumeStatus{Node: "n2", Row: &api.Volume{Operation: c.op}}
	if r.Msg.Trash {
		v = &api.VolumeStatus{Node: "n1", Row: &api.Volume{Trash: &api.VolumeTrash{Operation: c.op.Id}}}
	}
	return connect.NewResponse(&api.ListVolumesResponse{Volumes: []*api.VolumeStatus{v}}), nil
}

func TestARepeatedRecoveryFollowsUntilTheEnd(t *testing.T) {
	c := recoveringCluster{op: &api.VolumeOperation{Id: "op", Kind: api.OperationRecover, Step: api.VolumeStart}}
	o := &restoreOptions{from: "n1"}
	plan, err := o.planNode(t.Context(), c)
	require.NoError(t, err)
	require.Equal(t, []string{"op"}, plan.running)

	c.op.Outcome = api.OutcomeSucceeded
	_, err = o.planNode(t.Context(), c)
	require.ErrorIs(t, err, errRecovered)
}
