package clusterapi

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestRegression(t *testing.T) {
	type requests struct{ failed, all uint64 }
	for name, c := range map[string]struct {
		old, new requests
		warns    bool
	}{
		"all fail":               {requests{0, 1000}, requests{50, 50}, true},
		"one in five fails":      {requests{10, 1000}, requests{20, 100}, true},
		"the old one had none":   {requests{}, requests{5, 5}, true},
		"both are as bad":        {requests{300, 1000}, requests{35, 100}, false},
		"from some to all":       {requests{300, 1000}, requests{100, 100}, true},
		"both fail all":          {requests{1000, 1000}, requests{100, 100}, false},
		"both fail nearly all":   {requests{990, 1000}, requests{100, 100}, false},
		"too few to tell":        {requests{0, 1000}, requests{4, 4}, false},
		"a few of many":          {requests{0, 1000}, requests{20, 1000}, false},
		"the old one was broken": {requests{1000, 1000}, requests{0, 100}, false},
	} {
		traffic := func(version string, r requests) *api.NodeUsage {
			return &api.NodeUsage{Services: []*api.ServiceTraffic{
				{Service: "s/web", Version: version, Requests: r.all, Failures: r.failed, Failed: r.failed},
				{Service: "s/other", Version: version, Requests: 1e6},
			}}
		}
		usage := &api.GetUsageResponse{Nodes: map[string]*api.NodeUsage{
			"a": traffic("old", c.old), "b": traffic("new", c.new),
		}}
		current := countRequests(usage, "s/web", "new")
		found := regression(&api.Service{}, current, countRequests(usage, "s/web", "old"), "")
		require.Equal(t, c.warns, found != nil, name)
	}
}
