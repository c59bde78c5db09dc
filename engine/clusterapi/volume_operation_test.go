package clusterapi

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// The restore of a stack leaves out a volume, which still has an earlier operation.
func TestOperationWhoseRowsAreNotAdjacent(t *testing.T) {
	restore := &api.VolumeOperation{Id: "restore"}
	other := &api.VolumeOperation{Id: "other", Outcome: api.OutcomeSucceeded}
	rows := func() []*api.Volume {
		return []*api.Volume{{Operation: restore}, {Operation: other}, {Operation: restore}}
	}
	id, err := operationAmong(rows(), "shop")
	require.NoError(t, err)
	require.Equal(t, "restore", id)

	other.Outcome = ""
	_, err = operationAmong(rows(), "shop")
	require.ErrorContains(t, err, "several")
}
