package web

import (
	"context"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// measuredCluster has a node that has used half of its CPUs. It records the filters of requests for histories.
type measuredCluster struct {
	*cluster
	histories []string
}

func (c *measuredCluster) GetUsage(
	_ context.Context, r *connect.Request[api.GetUsageRequest],
) (*connect.Response[api.GetUsageResponse], error) {
	n := &api.NodeUsage{Time: timestamppb.Now(), Cpus: 2}
	if r.Msg.History {
		c.histories = append(c.histories, r.Msg.Service)
		n.History = &api.UsageHistory{
			Until: timestamppb.New(time.Now().Add(-time.Minute)), Interval: durationpb.New(15 * time.Second),
			Cpus: []float32{1}, Memory: []uint64{1},
		}
	}
	return respond(c.cluster, &api.GetUsageResponse{Nodes: map[string]*api.NodeUsage{evil: n}})
}

func TestUsageInClusterState(t *testing.T) {
	c := &measuredCluster{cluster: newFake(1)}
	s := newSession(t.Context(), c)
	cs, err := s.watcher.fetch(t.Context(), nil)
	require.NoError(t, err)
	after := func(pause time.Duration) {
		cs.usageAt = cs.usageAt.Add(-pause)
		cs, err = s.watcher.fetch(t.Context(), cs)
		require.NoError(t, err)
	}
	require.Equal(t, 50.0, cs.used()[evil].CPU)
	require.Equal(t, []string{"shop/web"}, c.histories, "not those of all tasks")

	after(historyEvery)
	require.NotNil(t, cs.previousUsage)
	require.Len(t, c.histories, 1)

	after(time.Hour)
	require.Nil(t, cs.previousUsage, "it would average over the time without viewers")
	require.Equal(t, 50.0, cs.used()[evil].CPU)

	page, err := s.node(evil, nil)(t.Context(), cs)
	require.NoError(t, err)
	require.Contains(t, page.Render(), "50% at most")
	require.NotContains(t, page.Render(), "<b>", "only the card of the current load has values")
}
