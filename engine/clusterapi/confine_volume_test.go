package clusterapi_test

import (
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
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
			err := c.act(d)
			wantDenied(t, err)
			require.ErrorContains(t, err, "`orch operator allow ci privileged`")
			d.allow(&api.Allowance{Grants: []string{"privileged"}})
			require.NoError(t, c.act(d))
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
