package clusterapi_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/membership/enroll"
	"orch/engine/security/ca"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/volume"
)

// diskDesk is a desk whose nodes answer from their simulated disks.
type diskDesk struct{ *desk }

// newDiskDesk returns a cluster whose nodes, given with the command sets of their agents, each have a copy of s/data.
func newDiskDesk(t *testing.T, world *simulate.World, agents map[string]uint32) diskDesk {
	d := diskDesk{newDesk(t)}
	d.world, d.Nodes, world.Now = world, d, time.Now() // handlers read the real clock
	for name, set := range agents {
		require.NoError(t, world.NodeUp(&api.Node{Id: name, Facts: &api.NodeFacts{
			CpusMilli: 1000, Memory: 1 << 30, CommandSet: set, Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}},
		}}))
	}
	d.scale(len(agents))
	return d
}

func (d diskDesk) scale(replicas int) {
	d.declare(api.PullNever, "db:1")
	db := d.stack.Services[0]
	db.Replicas = int32(replicas)
	db.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}}
	d.stack.Volumes = []*api.VolumeSpec{{Name: "data"}}
	_, err := d.world.Apply(d.stack, "run")
	require.NoError(d, err)
	require.NoError(d, d.world.Advance(time.Minute))
}

func (d diskDesk) Ask(_ context.Context, node string, ask *api.Ask) (*api.Answer, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if id := ask.GetVolumes().GetRemove(); id != "" {
		d.world.Erase(node, api.VolumeName(id, 0))
	}
	out := &api.Answer{}
	for _, c := range d.world.Copies() {
		if c.Host == node {
			h := &api.HostVolume{Id: c.ID, Runtime: api.RuntimeDocker, Place: c.Name, Generation: c.Generation}
			if out.Volumes = append(out.Volumes, h); ask.GetVolumes().GetSizes() {
				h.Size = new(uint64(7))
			}
		}
	}
	return out, nil
}

func (d diskDesk) lists(r *api.ListVolumesRequest, want ...string) {
	d.Helper()
	out, err := d.ListVolumes(d.Context(), connect.NewRequest(r))
	require.NoError(d, err)
	var got []string
	for _, x := range out.Msg.Volumes {
		got = append(got, fmt.Sprintf("%s %s %s %v %d", x.Node, x.Condition, x.Place, x.Slots, x.GetSize()))
	}
	require.Equal(d, want, got)
}

func (d diskDesk) remove(id, node string) (*api.RemoveVolumeResponse, error) {
	out, err := d.RemoveVolume(d.Context(), connect.NewRequest(&api.RemoveVolumeRequest{Volume: id, Node: node}))
	if err != nil {
		return nil, err
	}
	return out.Msg, nil
}

func TestListVolumes(t *testing.T) {
	d := newDiskDesk(t, simulate.New(), map[string]uint32{"a": 11, "b": 11, "c": 11})
	require.NoError(t, d.world.NodeDown("b"))
	require.NoError(t, d.world.NodeRemove("c"))
	d.lists(&api.ListVolumesRequest{Sizes: true},
		"a ok orch_s_data [s/db.1] 7", "b unreachable  [s/db.2] 0", "c stranded  [s/db.3] 0")
	d.lists(&api.ListVolumesRequest{Node: "c"}, "c stranded  [s/db.3] 0")
	d.lists(&api.ListVolumesRequest{Stack: "s", Trash: true})
	for _, r := range []*api.ListVolumesRequest{{Node: "x"}, {Stack: "x"}} {
		_, err := d.ListVolumes(t.Context(), connect.NewRequest(r))
		require.Equal(t, connect.CodeNotFound, connect.CodeOf(err))
	}
}

func TestRemoveVolume(t *testing.T) {
	for name, c := range map[string]struct {
		world   *simulate.World
		deleted []string
	}{
		"an older agent": {simulate.New(), []string{"b"}},
		"older engines":  {simulate.NewOlder(10), []string{"a", "b"}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDiskDesk(t, c.world, map[string]uint32{"a": 11, "b": 10})
			for want, r := range map[string][2]string{
				"is used by s/db.": {"s/data", ""}, `did you mean "s/data"`: {"s/dta", ""}, "x": {"s/data", "x"},
			} {
				_, err := d.remove(r[0], r[1])
				require.ErrorContains(t, err, want)
			}
			d.scale(0)
			out, err := d.remove("s/data", "")
			require.NoError(t, err)
			require.Equal(t, []string{"a", "b"}, out.Nodes)
			require.Equal(t, c.deleted, out.Deleted)
			require.Equal(t, !slices.Contains(c.deleted, "a"), out.Until != nil)
			require.Len(t, d.world.Copies(), 2-len(c.deleted))
			d.lists(&api.ListVolumesRequest{})
			_, err = d.remove("s/data", "")
			require.Equal(t, connect.CodeNotFound, connect.CodeOf(err))
		})
	}
}

func TestRequestsAboutVolumes(t *testing.T) {
	d := newDiskDesk(t, simulate.New(), map[string]uint32{"a": 11})
	d.scale(0)
	_, err := d.remove("s/data", "")
	require.NoError(t, err)
	undelete := func(stacks string, dryRun bool) (*connect.Response[api.VolumeResponse], error) {
		_, err := d.world.Propose(&api.Command{Kind: &api.Command_PutOperator{PutOperator: &api.Operator{
			Name: "ci", Role: api.RoleDeploy, KeyDigest: "key", Stacks: []string{stacks},
		}}})
		require.NoError(t, err)
		ctx := ca.With(t.Context(), ca.Identity{Role: ca.Operator, ID: "ci"})
		return d.UndeleteVolume(ctx, connect.NewRequest(&api.VolumeRequest{Volume: "s/data", DryRun: dryRun}))
	}
	_, err = undelete("other", false)
	require.Equal(t, connect.CodePermissionDenied, connect.CodeOf(err))
	for _, dryRun := range []bool{true, false} {
		out, err := undelete("s", dryRun)
		require.NoError(t, err)
		require.False(t, out.Msg.Volumes[0].InTrash())
		require.Equal(t, dryRun, len(d.View().TrashedVolumes()) == 1)
	}
}

func TestUndeleteWarnsOfANodeThatItsServiceCannotUse(t *testing.T) {
	d := newDiskDesk(t, simulate.New(), map[string]uint32{"a": state.CommandSet})
	settle := func(err error) {
		require.NoError(t, err)
		require.NoError(t, d.world.Advance(5*time.Minute))
	}
	warning := func(r *api.VolumeRequest) string {
		out, err := d.UndeleteVolume(d.Context(), connect.NewRequest(r))
		settle(err)
		return out.Msg.Warning
	}
	dryRun := &api.VolumeRequest{Volume: "s/data", DryRun: true}
	settle(d.world.NodeUp(&api.Node{Id: "b"}))
	settle(d.world.Move(simulate.Move{Volume: "s/data", To: "b"}))
	require.Empty(t, warning(dryRun))

	d.stack = proto.CloneOf(d.stack)
	d.stack.Services[0].Placement = &api.Placement{Constraints: []string{"node.name == b"}}
	_, err := d.world.Apply(d.stack, "run")
	settle(err)
	const want = `service "s/db" can't run on node "a", because it needs "node.name == b": it will wait until you ` +
		"change that, or move the data with `orch volume move s/data`"
	require.Equal(t, want, warning(dryRun))
	require.Equal(t, want, warning(&api.VolumeRequest{Volume: "s/data"}))
	require.Zero(t, d.world.Serving("s/db"))
	settle(d.world.Move(simulate.Move{Volume: "s/data", From: "a"}))
	require.Equal(t, 1, d.world.Serving("s/db"))
}

func TestANodeWithDataIsNotRemoved(t *testing.T) {
	d := newDiskDesk(t, simulate.New(), map[string]uint32{"a": state.CommandSet})
	require.ErrorContains(t, enroll.CheckNoVolumes(d.View(), "a"),
		`volume "data" of s/db.1; resolve this first: cannot move volume "s/data": the cluster has no other node`)
	d.scale(0)
	require.ErrorContains(t, enroll.CheckNoVolumes(d.View(), "a"), "`orch volume export s/data --node a`")
	require.NoError(t, d.world.SetStack("s", api.StackRemove))
	require.NoError(t, d.world.Advance(time.Minute))
	require.ErrorContains(t, enroll.CheckNoVolumes(d.View(), "a"), "`orch volume rm s/data --node a`")
	_, err := d.remove("s/data", "a")
	require.NoError(t, err)
	require.NoError(t, enroll.CheckNoVolumes(d.View(), "a"), "the trash doesn't count")
}

func TestALostNodeWithBackups(t *testing.T) {
	d := newDiskDesk(t, simulate.New(), map[string]uint32{"a": state.CommandSet})
	require.NoError(t, d.world.AddTarget("offsite", time.Hour))
	b := &api.Backup{Subject: "s/data", Id: "1", Target: "offsite", Copy: "a"}
	require.NoError(t, d.world.ChangeBackups(&api.ChangeBackups{Put: []*api.Backup{b}}, nil))
	require.NoError(t, d.world.NodeDown("a"))
	require.ErrorContains(t, enroll.CheckNoVolumes(d.View(), "a"), "if it is gone for good, resolve this first")
	require.ErrorContains(t, enroll.CheckNoVolumes(d.View(), "a"), "join it again under another name")

	row := proto.CloneOf(d.View().CopyOn("s/data", "a"))
	row.PerNode = true
	_, err := d.world.Propose(volume.Command(&api.ChangeVolumes{Put: []*api.Volume{row}}))
	require.NoError(t, err)
	require.NoError(t, enroll.CheckNoVolumes(d.View(), "a"), "it has to make way for a new node of its name")
}
