package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// newHookDesk returns a cluster in which an admin has added a privileged service to stack s. It mounts s/hooks, and an
// ordinary service mounts s/data. Both volumes have a backup.
func newHookDesk(t *testing.T) confinedDesk {
	b := newBackupDesk(t)
	d := confinedDesk{b.desk, b.caller("ci", api.RoleDeploy, "s*")}
	d.allow(&api.Allowance{})
	s, root := proto.CloneOf(d.View().Release("s", 1).Spec), privilegedService("root")
	root.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "hooks", Target: "/hooks"}}
	hooks := proto.CloneOf(s.Volumes[0])
	hooks.Name, hooks.Backup.Service = "hooks", "root"
	s.Services, s.Volumes = append(s.Services, root), append(s.Volumes, hooks)
	require.NoError(t, errorOf(d.world.Apply(s, "run")))
	require.NoError(t, d.world.Advance(2*time.Minute))
	return d
}

// wantGrant checks that an action is refused until the operator has a grant.
func (d confinedDesk) wantGrant(grant string, act func() error) {
	d.Helper()
	err := act()
	wantDenied(d.T, err)
	require.ErrorContains(d, err, "`orch operator allow ci "+grant+"`")
	d.allow(&api.Allowance{Grants: []string{grant}})
	require.NoError(d, act())
}

func volumeRequest(id string) *connect.Request[api.VolumeRequest] {
	return connect.NewRequest(&api.VolumeRequest{Volume: id})
}

func TestReplacingDataNeedsTheGrantsOfItsServices(t *testing.T) {
	hooks := volumeRequest("s/hooks")
	restore := func(r *api.RestoreVolumeRequest) func(confinedDesk) error {
		return func(d confinedDesk) error { return errorOf(d.RestoreVolume(d.ci, connect.NewRequest(r))) }
	}
	importHooks := func(d confinedDesk) error { return errorOf(d.ImportVolume(d.ci, hooks)) }
	stop := func(d confinedDesk) error { return d.world.SetStack("s", api.StackStop) }
	lose := func(d confinedDesk) error { return d.world.NodeDown(d.View().Copies("s/hooks")[0].NodeName) }
	scaleToZero := func(d confinedDesk) error {
		s := proto.CloneOf(d.View().Release("s", 2).Spec)
		spec.Find(s.Services, "root").Replicas = 0
		return errorOf(d.world.Apply(s, "run"))
	}
	replace := func(d confinedDesk) error {
		require.NoError(d, d.world.Import("s/hooks", ""))
		require.NoError(d, d.world.Advance(time.Hour))
		return stop(d)
	}
	for name, c := range map[string]struct{ before, act func(confinedDesk) error }{
		"import":               {nil, importHooks},
		"import while stopped": {stop, importHooks},
		"restore":              {nil, restore(&api.RestoreVolumeRequest{Volume: "s/hooks"})},
		"restore as":           {nil, restore(&api.RestoreVolumeRequest{Volume: "s/data", As: "s/hooks"})},
		"recover":              {lose, restore(&api.RestoreVolumeRequest{Volume: "s/hooks", Recover: true})},
		"abandon":              {lose, func(d confinedDesk) error { return errorOf(d.AbandonVolume(d.ci, hooks)) }},
		"undelete":             {replace, func(d confinedDesk) error { return errorOf(d.UndeleteVolume(d.ci, hooks)) }},
		"rm": {scaleToZero, func(d confinedDesk) error {
			return errorOf(d.RemoveVolume(d.ci, connect.NewRequest(&api.RemoveVolumeRequest{Volume: "s/hooks"})))
		}},
		"adopt": {replace, func(d confinedDesk) error {
			r := &api.VolumeRequest{Volume: "s/hooks", Generation: new(uint64), DryRun: true}
			return errorOf(d.AdoptVolume(d.ci, connect.NewRequest(r)))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newHookDesk(t)
			if c.before != nil {
				require.NoError(t, c.before(d))
				require.NoError(t, d.world.Advance(time.Minute))
			}
			d.wantGrant("privileged", func() error { return c.act(d) })
		})
	}
}

func TestKeepingDataNeedsNoGrantsOfItsServices(t *testing.T) {
	d := newHookDesk(t)
	require.NoError(t, errorOf(d.MoveVolume(d.ci, connect.NewRequest(&api.MoveVolumeRequest{Volume: "s/hooks"}))))
	require.NoError(t, errorOf(d.CancelVolumeOperation(d.ci, volumeRequest("s/hooks"))))
	require.NoError(t, errorOf(d.ImportVolume(d.ci, volumeRequest("s/data"))), "only an ordinary service mounts it")
}

func TestAnAdminsImportTakesNoArchiveWithoutTheGrants(t *testing.T) {
	d := newHookDesk(t)
	r, err := d.ImportVolume(t.Context(), volumeRequest("s/hooks"))
	require.NoError(t, err)
	upload := &api.OpenTunnelRequest{Target: "s/hooks", Archive: &api.TunnelArchive{Operation: r.Msg.Operation}}
	wantDenied(t, errorOf(d.OpenTunnel(d.ci, connect.NewRequest(upload))))
}

func TestARollbackWithDataNeedsTheGrantsOfTheRunningServices(t *testing.T) {
	d := newConfinedDesk(t)
	d.allow(&api.Allowance{})
	for _, db := range []*api.ServiceSpec{container("db"), privilegedService("db")} {
		db.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/d"}}
		db.Update = &api.RolloutPolicy{Parallelism: "1", Order: api.OrderStopFirst, Snapshot: []string{"data"}}
		s := stackOf("s", db)
		s.Volumes = []*api.VolumeSpec{{Name: "data"}}
		d.must(s)
		require.NoError(t, d.world.Advance(time.Hour))
	}
	back := connect.NewRequest(&api.RollbackStackRequest{Stack: "s", Release: 1, Data: true})
	d.wantGrant("privileged", func() error { return errorOf(d.RollbackStack(d.ci, back)) })
}

func TestMovingAFolderNeedsItsGrant(t *testing.T) {
	d, db := newConfinedDesk(t), container("db")
	d.allow(&api.Allowance{})
	db.Task.Mounts = []*api.Mount{{Type: api.MountBind, Source: "/srv/db", Target: "/d", Create: true}}
	require.NoError(t, errorOf(d.world.Apply(stackOf("s", db), "run")))
	require.NoError(t, d.world.Advance(time.Hour))
	require.Len(t, d.View().VolumesOf("s"), 1)
	move := connect.NewRequest(&api.MoveVolumeRequest{Volume: d.View().VolumesOf("s")[0].Id})
	d.wantGrant("bind:/srv/db", func() error { return errorOf(d.MoveVolume(d.ci, move)) })
}
