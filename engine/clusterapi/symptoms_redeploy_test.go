package clusterapi

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
)

// countingNodes have the same count for every window.
type countingNodes struct {
	Nodes
	count *api.TrafficCount
}

func (countingNodes) AwaitConnected(context.Context, string) bool { return true }

func (n countingNodes) Ask(context.Context, string, *api.Ask) (*api.Answer, error) {
	return &api.Answer{Traffic: n.count}, nil
}

func TestOnlyRequestsWithinTheRolloutCount(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a", Name: "a"}))
	for name, c := range map[string]struct {
		total  *api.ServiceTraffic
		recent *api.TrafficCount
		want   requestCount
	}{
		"its first deployment": {
			&api.ServiceTraffic{Requests: 109, Failures: 56, Failed: 56},
			&api.TrafficCount{Requests: 109, Failures: 56}, requestCount{failed: 56, all: 109},
		},
		"it only failed earlier": {
			&api.ServiceTraffic{Requests: 109, Failures: 56, Failed: 56},
			&api.TrafficCount{Requests: 53}, requestCount{all: 53},
		},
		"it fails again": {
			&api.ServiceTraffic{Requests: 76, Failures: 76, Failed: 76},
			&api.TrafficCount{Requests: 20, Failures: 20}, requestCount{failed: 20, all: 20},
		},
		"retries have served all clients": {
			&api.ServiceTraffic{Requests: 409, Failures: 356, Failed: 56},
			&api.TrafficCount{Requests: 353, Failures: 300}, requestCount{all: 53},
		},
		"it hung earlier": {
			&api.ServiceTraffic{Requests: 53, Failed: 56},
			&api.TrafficCount{Requests: 53}, requestCount{all: 53},
		},
		"it served well, and hangs now": {
			&api.ServiceTraffic{Requests: 1000, Failed: 9},
			&api.TrafficCount{Abandoned: 9}, requestCount{failed: 9, all: 9},
		},
	} {
		c.total.Service, c.total.Version = "s/web", "new"
		usage := &api.GetUsageResponse{Nodes: map[string]*api.NodeUsage{
			"a": {Services: []*api.ServiceTraffic{c.total}},
		}}
		s := &Server{Nodes: countingNodes{count: c.recent}}
		svc := &api.Service{Id: "s/web", Version: "new"}
		require.Equal(t, c.want, s.countRecentRequests(t.Context(), w.State.View(), svc, usage, time.Minute), name)
	}
}
