package folders

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"orch/agent/runtime/volumefiles"
	"orch/engine/api"
	"orch/engine/clusterapi"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/spec"
	"orch/engine/state"
)

// cluster is the engine's API over a simulation, with the stack s, whose service web has a project's folder at /data.
type cluster struct {
	server *clusterapi.Server
	world  *simulate.World
	next   *api.StackSpec // what the next playbook evaluates to
}

func newCluster(t *rapid.T) *cluster {
	c := &cluster{world: simtest.New()}
	c.server = &clusterapi.Server{
		Store: c, Watch: func() clusterapi.Watcher { return c }, Evaluator: c, Nodes: c, Strategy: c.world.Strategy,
	}
	require.NoError(t, c.world.NodeUp(&api.Node{Id: "a", Name: "a"}))
	return c
}

func (c *cluster) Propose(_ context.Context, command *api.Command) (state.Result, error) {
	result, err := c.world.Propose(command)
	return result, errors.Join(err, c.world.Advance(time.Minute))
}

func (c *cluster) Evaluate(context.Context, *api.Bundle, string) (*api.StackSpec, []string, error) {
	return c.next, nil, nil
}

func (c *cluster) Ask(context.Context, string, *api.Ask) (*api.Answer, error) {
	return &api.Answer{Image: &api.ImageDigest{Local: true}}, nil
}

func (c *cluster) AwaitConnected(context.Context, string) bool { return true }
func (c *cluster) View() state.View                            { return c.world.State.View() }
func (c *cluster) Leader() (string, string)                    { return "a", "" }
func (c *cluster) Wake() <-chan struct{}                       { return nil }
func (c *cluster) Take() ([]state.Change, bool)                { return nil, false }
func (c *cluster) Stop()                                       {}

// deploy deploys a checkout, in whose history some files were deleted.
func (c *cluster) deploy(t *rapid.T, checkout files, deleted map[string]bool) {
	vol := &api.VolumeSpec{Name: "data"}
	c.next = &api.StackSpec{Name: "s", Volumes: []*api.VolumeSpec{vol}, Services: []*api.ServiceSpec{{
		Name: "web", Mode: api.ModeReplicated, Replicas: 1, Labels: map[string]string{spec.ComposeSemanticsLabel: "2"},
		Update: &api.RolloutPolicy{Order: api.OrderStopFirst, Parallelism: "1"},
		Task: &api.TaskSpec{
			Runtime: api.RuntimeDocker, Image: "web:1", Pull: api.PullNever,
			Mounts: []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}},
		},
	}}}
	for _, name := range slices.Sorted(maps.Keys(checkout)) {
		digest := volumefiles.Digest(strings.NewReader(checkout[name]))
		config := &api.ConfigSpec{Name: "data/" + name, Content: []byte(checkout[name]), Digest: digest}
		c.next.Configs = append(c.next.Configs, config)
		vol.Files = append(vol.Files, &api.FileRef{Name: config.Name, Path: name, Mode: 0o644, Digest: digest})
	}
	request := &api.ApplyRequest{Bundle: &api.Bundle{Hash: "b"}}
	for name := range deleted {
		request.Prune = append(request.Prune, "web:/data/"+name)
	}
	_, err := c.server.Apply(t.Context(), connect.NewRequest(request))
	require.NoError(t, err)
}

func (c *cluster) rollBack(t *rapid.T, release uint64) {
	request := &api.RollbackStackRequest{Stack: "s", Release: release}
	_, err := c.server.RollbackStack(t.Context(), connect.NewRequest(request))
	require.NoError(t, err)
}

// assigned returns the number of the current release, and the volume as its tasks get it.
func (c *cluster) assigned() (uint64, *api.VolumeSpec) {
	release := c.View().ReleaseInForce("s")
	return release.Number, spec.AssignedFolder(release.Spec, release.Spec.Volumes[0], c.View().Releases("s"))
}
