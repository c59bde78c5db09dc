package schedule_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/schedule"
)

// After a failed operation, a slot may start on the drained node of its empty volume, but on no other drained node.
func TestOnlyThePinnedNodeMayBeInactive(t *testing.T) {
	facts := &api.NodeFacts{Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}}}
	cluster := listed{nodes: []*api.Node{
		{Id: "a", Name: "a", Status: api.NodeDown, Availability: api.NodeDrain, Facts: facts},
		{Id: "b", Name: "b", Status: api.NodeUp, Availability: api.NodeDrain, Facts: facts},
		{Id: "c", Name: "c", Status: api.NodeUp, Availability: api.NodeActive, Facts: facts},
	}}
	r := schedule.Request{
		Task: &api.Task{}, Service: &api.Service{}, Spec: &api.TaskSpec{Runtime: api.RuntimeDocker},
		Pin: "a", PinIsOptional: true, AcceptsInactive: true,
	}
	require.Equal(t, "c", schedule.Place(cluster, []schedule.Request{r})[0].Node)
	require.NotEmpty(t, schedule.Explain(cluster, r)[1].Reasons)

	cluster.nodes[0].Status = api.NodeUp
	require.Equal(t, "a", schedule.Place(cluster, []schedule.Request{r})[0].Node)
	require.Empty(t, schedule.Explain(cluster, r)[0].Reasons)
}
