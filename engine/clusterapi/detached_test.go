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

func TestApplyRefusesToLoseDataUnlessThatIsAccepted(t *testing.T) {
	d := newDesk(t)
	apply := func(volume string, r *api.ApplyRequest) (*connect.Response[api.ApplyResponse], error) {
		db := container("db")
		db.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: volume, Target: "/d"}}
		d.stack, r.Bundle = stackOf("s", db), &api.Bundle{Hash: "s"}
		d.stack.Volumes = []*api.VolumeSpec{{Name: volume}}
		defer func() { require.NoError(t, d.world.Advance(time.Minute)) }()
		return d.Apply(t.Context(), connect.NewRequest(r))
	}
	_, err := apply("a", &api.ApplyRequest{})
	require.NoError(t, err)

	for _, r := range []*api.ApplyRequest{{}, {Force: true, Replace: true, Accept: []string{api.RiskLockout}}} {
		_, err = apply("b", r)
		require.ErrorContains(t, err, "use --accept empty-data")
	}
	question, err := apply("b", &api.ApplyRequest{Confirm: true})
	require.NoError(t, err)
	require.True(t, question.Msg.Unconfirmed)
	require.Equal(t, api.RiskEmptyData, question.Msg.Risks[0].Name)

	accepted, err := apply("b", &api.ApplyRequest{Confirm: true, Accept: []string{api.RiskEmptyData}})
	require.NoError(t, err)
	require.EqualValues(t, 2, accepted.Msg.Release)
	require.True(t, accepted.Msg.Detached[0].StartsEmpty)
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
