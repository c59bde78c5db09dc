package endpoints

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"orch/engine/api"
)

func TestIndexesEqualRecomputedOnes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		some := func() string { return fmt.Sprint(rapid.IntRange(0, 2).Draw(t, "n")) }
		var tab table
		for range 30 {
			service := some()
			tab.follow(&api.Endpoints{
				Full: some()+some() == "22", RemovedEndpoints: []string{some() + some()},
				Endpoints: []*api.Endpoint{{TaskId: service + some(), ServiceId: service, NodeId: some()}},
			})
			tab.reached("0") // must not change them
			byService, byNode := index{}, index{}
			for _, id := range slices.Sorted(maps.Keys(tab.endpoints)) {
				e := tab.endpoints[id]
				byService[e.ServiceId] = append(byService[e.ServiceId], e)
				byNode[e.NodeId] = append(byNode[e.NodeId], e)
			}
			require.Equal(t, byService, tab.byService)
			require.Equal(t, byNode, tab.byNode)
		}
	})
}
