package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestApplyGuardsDataForClientsThatAsk(t *testing.T) {
	d := newDesk(t)
	apply := func(volume string, r *api.ApplyRequest) *api.ApplyResponse {
		db := container("db")
		db.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: volume, Target: "/d"}}
		d.stack, r.Bundle = stackOf("s", db), &api.Bundle{Hash: "s"}
		d.stack.Volumes = []*api.VolumeSpec{{Name: volume}}
		out, err := d.Apply(t.Context(), connect.NewRequest(r))
		require.NoError(t, err)
		require.NoError(t, d.world.Advance(time.Minute))
		return out.Msg
	}
	require.True(t, apply("a", &api.ApplyRequest{GuardData: true}).Changed)
	require.True(t, apply("b", &api.ApplyRequest{GuardData: true}).Unconfirmed)

	older := apply("b", &api.ApplyRequest{Confirm: true})
	require.True(t, older.Unconfirmed)
	require.Equal(t, []string{older.Detached[0].Text}, older.Reverts)

	unguarded := apply("b", &api.ApplyRequest{})
	require.EqualValues(t, 2, unguarded.Release)
	require.True(t, unguarded.Detached[0].StartsEmpty)
}
