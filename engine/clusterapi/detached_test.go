package clusterapi_test

import (
	"context"
	"sync/atomic"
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

// pathSpy notes whether any node was asked to look at a path that the cluster doesn't know.
type pathSpy struct {
	*desk
	isAsked atomic.Bool
}

func (s *pathSpy) Ask(ctx context.Context, node string, query *api.Ask) (*api.Answer, error) {
	if len(query.GetVolumes().GetCandidates()) > 0 {
		s.isAsked.Store(true)
	}
	return s.desk.Ask(ctx, node, query)
}

func TestAViewersPlanLooksAtNoNewPaths(t *testing.T) {
	d := newDesk(t)
	declare := func(folder string) {
		db := container("db")
		db.Task.Mounts = []*api.Mount{{Type: api.MountBind, Source: folder, Target: "/d"}}
		d.stack = stackOf("s", db)
	}
	declare("/srv/old")
	d.apply(&api.ApplyRequest{})
	require.NoError(t, d.world.Advance(time.Minute))

	declare("/srv/new")
	for role, want := range map[string]bool{api.RoleView: false, api.RoleDeploy: true} {
		spy := &pathSpy{desk: d}
		d.Nodes = spy
		_, err := d.Plan(d.caller(role, role), planRequest())
		require.NoError(t, err)
		require.Equal(t, want, spy.isAsked.Load(), role)
	}
}
