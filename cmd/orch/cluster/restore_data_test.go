package cluster

import (
	"context"
	"io"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

// slowNode is a cluster with a volume and its backup. Its node is up, and has the next of some facts at each look, as
// when agent.awaitFirst has given up.
type slowNode struct {
	clients.Cluster
	facts []*api.NodeFacts
	row   api.Volume
}

func (c *slowNode) ListNodes(
	context.Context, *connect.Request[api.ListNodesRequest],
) (*connect.Response[api.ListNodesResponse], error) {
	n := &api.Node{Id: "new", Status: api.NodeUp, Facts: c.facts[0]}
	c.facts = c.facts[1:]
	return connect.NewResponse(&api.ListNodesResponse{Nodes: []*api.Node{n}}), nil
}

func (c *slowNode) ListVolumes(
	context.Context, *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	all := []*api.VolumeStatus{{Id: "shop/data", Row: &c.row}}
	return connect.NewResponse(&api.ListVolumesResponse{Volumes: all}), nil
}

func (*slowNode) ListBackups(
	context.Context, *connect.Request[api.ListBackupsRequest],
) (*connect.Response[api.ListBackupsResponse], error) {
	all := []*api.BackupStatus{{Subject: "shop/data", Last: &api.Backup{}}}
	return connect.NewResponse(&api.ListBackupsResponse{Statuses: all}), nil
}

func (*slowNode) ListStacks(
	context.Context, *connect.Request[api.ListStacksRequest],
) (*connect.Response[api.ListStacksResponse], error) {
	return connect.NewResponse(&api.ListStacksResponse{}), nil
}

func TestARestoreWaitsForTheFactsOfItsNodes(t *testing.T) {
	all := &api.NodeFacts{Restic: "0.14.0", Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeProcess}}}
	for _, first := range []*api.NodeFacts{{Restic: all.Restic}, {Runtimes: all.Runtimes}} {
		r := &recovery{client: &slowNode{facts: []*api.NodeFacts{first, all}}}
		require.NoError(t, r.awaitNodes(t.Context()))
		require.Same(t, all, r.nodes[0].Facts)
	}
}

func TestTheSummaryHasAVolumeThatWasBackedUpAfterItsRecovery(t *testing.T) {
	c, taken := &slowNode{facts: make([]*api.NodeFacts, 2)}, timestamppb.Now()
	r := &recovery{client: c, record: &datadir.Restored{}, recoveries: map[string]*api.VolumeOperation{}}
	c.row.Operation = &api.VolumeOperation{Kind: api.OperationRecover, Target: "new", Generation: 1, TakenAt: taken}
	require.NoError(t, r.refresh(t.Context()))
	c.row.NodeId, c.row.Generation, c.row.Operation = "new", 1, &api.VolumeOperation{Kind: api.OperationBackup}
	require.NoError(t, r.refresh(t.Context()))
	require.Equal(t, []restoredVolume{{ID: "shop/data", TakenAt: taken.AsTime()}}, r.summarize("prod").Volumes)
}

// dependent is a cluster whose services depend on db-etcd.
type dependent struct{ clients.Cluster }

func (dependent) InspectService(
	context.Context, *connect.Request[api.InspectServiceRequest],
) (*connect.Response[api.InspectServiceResponse], error) {
	svc := &api.Service{Spec: &api.ServiceSpec{DependsOn: []*api.Dependency{{Service: "db-etcd"}}}}
	return connect.NewResponse(&api.InspectServiceResponse{Service: svc}), nil
}

func TestAReplicaStartsEmptyAfterTheBackupsOfItsService(t *testing.T) {
	lost := func(id, slot string) *api.VolumeStatus {
		row := &api.Volume{Id: id, NodeId: "old", Exists: true}
		return &api.VolumeStatus{Id: id, Row: row, Slots: []string{slot}, Replica: true, Condition: api.VolumeStranded}
	}
	first, log := lost("shop/db-1", "shop/db.1"), lost("shop/log-1", "shop/db.1")
	second, etcd := lost("shop/db-2", "shop/db.2"), lost("shop/etcd-1", "shop/db-etcd.1")
	r := &recovery{
		replacesAll: true, record: &datadir.Restored{Nodes: []datadir.FormerNode{{ID: "old"}}},
		volumes: []*api.VolumeStatus{first, log, second, etcd}, backedUp: map[string]bool{first.Id: true},
		client: dependent{},
	}
	unsaved := lost("shop/cache-1", "shop/cache.1")
	r.volumes = append(r.volumes, unsaved)
	require.NoError(t, r.findRefillable(t.Context()))
	require.False(t, r.mayStartEmpty(unsaved), "its service would lose all data")
	require.False(t, r.hasSurvivor(first))
	second.Row.NodeId = "worker"
	require.True(t, r.hasSurvivor(first), "its backup would take the other replica back in time")
	second.Row.NodeId = "old"
	require.False(t, r.mayStartEmpty(first), "it has a backup")
	require.True(t, r.mayStartEmpty(log), "the recovery of its slot needs that")
	require.True(t, r.mayStartEmpty(etcd))
	require.False(t, r.mayStartEmpty(second))
	first.Condition = api.VolumeOK
	require.True(t, r.mayStartEmpty(second))
	second.Replica = false
	require.False(t, r.mayStartEmpty(second))
}

// shortArchive is a cluster with a lost volume, whose recoveries all fall short.
type shortArchive struct {
	slowNode
	attempts int
}

func (c *shortArchive) ListVolumes(
	context.Context, *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	all := []*api.VolumeStatus{{Id: "shop/data", Row: &c.row, Condition: api.VolumeStranded}}
	return connect.NewResponse(&api.ListVolumesResponse{Volumes: all}), nil
}

func (c *shortArchive) RestoreVolume(
	context.Context, *connect.Request[api.RestoreVolumeRequest],
) (*connect.Response[api.VolumeRestore], error) {
	c.attempts++
	replay := &api.Replay{Promised: timestamppb.Now(), Reached: &timestamppb.Timestamp{Seconds: 1}}
	c.row.Operation = &api.VolumeOperation{Kind: api.OperationRecover, Outcome: api.OutcomeFailed, Replay: replay}
	return connect.NewResponse(&api.VolumeRestore{}), nil
}

func TestARecoveryThatFallsShortGetsOneMorePlan(t *testing.T) {
	c := &shortArchive{}
	c.facts = make([]*api.NodeFacts, 20)
	c.row.NodeId = "old"
	r := &recovery{
		cmd: &cobra.Command{}, client: c, record: &datadir.Restored{Nodes: []datadir.FormerNode{{ID: "old"}}},
		recoveries: map[string]*api.VolumeOperation{},
	}
	r.cmd.SetOut(io.Discard)
	require.NoError(t, r.recoverVolumes(t.Context()))
	require.Equal(t, 2, c.attempts)
}

func TestAFailureThatGetsAnotherPlanIsNotPrinted(t *testing.T) {
	c := &shortArchive{}
	c.facts = make([]*api.NodeFacts, 20)
	_, err := c.RestoreVolume(t.Context(), nil)
	require.NoError(t, err)
	c.row.Operation.Id = "short"
	var printed strings.Builder
	r := &recovery{
		cmd: &cobra.Command{}, client: c, record: &datadir.Restored{}, replanned: map[string]bool{},
		recoveries: map[string]*api.VolumeOperation{},
	}
	r.cmd.SetErr(&printed)

	r.reportFailure(t.Context(), "short", "first")
	r.reportFailure(t.Context(), "other", "unrelated")
	r.replanned[c.row.Key()] = true
	r.reportFailure(t.Context(), "short", "second")
	require.Equal(t, "unrelated\nsecond\n", printed.String())
}
