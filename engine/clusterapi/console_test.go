package clusterapi_test

import (
	"context"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// noEngine is how a desk refuses a tunnel that has passed all checks.
const noEngine = "there is no engine"

func (d ownDesk) tryConsole(ctx context.Context, release uint64) error {
	r := &api.OpenTunnelRequest{Target: "s/app", Console: &api.TunnelConsole{Release: release}}
	return errorOf(d.OpenTunnel(ctx, connect.NewRequest(r)))
}

// console opens the only console of s/app.
func (d ownDesk) console(ctx context.Context, release uint64) *api.Task {
	d.Helper()
	require.ErrorContains(d, d.tryConsole(ctx, release), noEngine)
	require.Len(d, d.View().Consoles(), 1)
	return d.View().Consoles()[0]
}

func appOnNetwork(command string, n *api.NetworkSpec) *api.StackSpec {
	s := stackOf("s", container("app", n.Name))
	s.Networks, s.Services[0].Task.Command = []*api.NetworkSpec{n}, []string{command}
	return s
}

func appWithVolume(command string, isExternal bool) *api.StackSpec {
	s := stackOf("s", container("app"))
	s.Volumes = []*api.VolumeSpec{{Name: "data", External: isExternal, Shared: true}}
	task := s.Services[0].Task
	task.Command = []string{command}
	task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/" + command, Shared: true}}
	return s
}

func TestAConsoleOfAnEarlierReleaseNeedsItsGrants(t *testing.T) {
	plain := func() *api.StackSpec { return stackOf("s", container("app")) }
	private, handedOver := plain(), appWithVolume("a", false)
	private.Services[0].Task.Image = "10.0.0.5:5000/app:1"
	handedOver.Services[0].Name, handedOver.Services[0].Task.Privileged = "agent", true
	handedOver.Services = append(handedOver.Services, container("app"))
	for grant, releases := range map[string][]*api.StackSpec{
		"registry:10.0.0.5:5000": {private, plain()},
		"privileged":             {appWithVolume("a", false), handedOver}, // it may run the volume's files
		"volume:data":            {appWithVolume("a", false), appWithVolume("b", true), plain()},
		"network:proxy": {
			appOnNetwork("a", &api.NetworkSpec{Name: "proxy"}), plain(), stackOf("s"), plain(),
			appOnNetwork("b", &api.NetworkSpec{Name: "proxy", External: true}), plain(),
		},
	} {
		t.Run(grant, func(t *testing.T) {
			d := newOwnDesk(t)
			upgraded := &api.PutAllowances{RegistriesRecorded: true}
			d.commit(&api.Command{Kind: &api.Command_PutAllowances{PutAllowances: upgraded}})
			for _, s := range releases {
				d.release(s)
			}
			require.ErrorContains(t, d.tryConsole(d.ci, 1), "orch operator allow ci "+grant)
			d.console(d.ci, 0)
			d.allow(&api.Allowance{Grants: []string{grant}})
			require.ErrorContains(t, d.tryConsole(d.ci, 1), noEngine)
		})
	}
}

func TestATeamOnlyEntersItsOwnConsole(t *testing.T) {
	enter := func(d ownDesk, console *api.Task) error {
		return errorOf(d.OpenTunnel(d.ci, connect.NewRequest(&api.OpenTunnelRequest{Target: console.Id})))
	}
	d, s := newOwnDesk(t), appOnNetwork("a", &api.NetworkSpec{Name: "proxy", External: true})
	s.Services[0].Task.Hostname = "app" // a console has none, so its version is not the release's
	d.release(s)
	console := d.console(t.Context(), 0)
	d.done(d.deploy(stackOf("s", container("app"))))
	wantDenied(t, enter(d, console))

	d = newOwnDesk(t)
	d.release(stackOf("s", container("app")))
	require.ErrorContains(t, enter(d, d.console(d.ci, 0)), noEngine)
}

func TestExplainAConsoleWithoutASlot(t *testing.T) {
	d, s := newOwnDesk(t), stackOf("s", container("app"))
	s.Services[0].Replicas = 0
	d.release(s)
	r, err := d.Explain(t.Context(), connect.NewRequest(&api.ExplainRequest{Id: d.console(t.Context(), 0).Id}))
	require.NoError(t, err)
	require.Equal(t, "s/app", r.Msg.Service)
}
