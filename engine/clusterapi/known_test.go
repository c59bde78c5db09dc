package clusterapi

import (
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
)

// What is unknown isn't shown as the last known state, however long the service waits for its node.
func TestTasksThatCannotBeObserved(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(*simulate.World, string) error
		state string
		why   string
	}{
		"node down":      {(*simulate.World).NodeDown, "unreachable", `node "a" is down`},
		"Docker stopped": {(*simulate.World).DockerStops, "unreachable", "is unknown: Docker does not answer"},
		"Docker hung":    {(*simulate.World).DockerHangs, "running", "it runs, but can't be stopped"},
	} {
		t.Run(name, func(t *testing.T) {
			w := simulate.New()
			require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
			_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
				Name: "web", Mode: api.ModeReplicated, Replicas: 1,
				Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
			}}}, "run")
			require.NoError(t, err)
			require.NoError(t, w.Settle())
			require.NoError(t, c.fault(w, "a"))
			require.NoError(t, w.Settle())
			s, ready := &Server{Store: worldStore{world: w}}, c.state == "running"

			list, err := s.ListTasks(t.Context(), connect.NewRequest(&api.ListTasksRequest{Summaries: true}))
			require.NoError(t, err)
			if got := list.Msg.Summaries[0]; got.State != c.state || got.Ready != ready ||
				!strings.Contains(got.Reason, c.why) {
				t.Errorf("ps shows %v", got)
			}
			for omit, want := range map[bool]int{false: 1, true: 0} {
				list, err = s.ListTasks(t.Context(), connect.NewRequest(&api.ListTasksRequest{NoNodeNames: omit}))
				require.NoError(t, err)
				require.Equal(t, ready, list.Msg.Tasks[0].Status.Ready)
				require.Len(t, list.Msg.NodeNames, want)
			}
			e, err := s.Explain(t.Context(), connect.NewRequest(&api.ExplainRequest{Id: "app/web"}))
			require.NoError(t, err)
			require.Len(t, e.Msg.Slots, 1)
			require.Contains(t, e.Msg.Slots[0].Reason, c.why)
			if st := e.Msg.Status; e.Msg.Slots[0].Tasks[0].Status.Ready != ready || st.Converged != ready ||
				(st.Ready == 1) != ready || (st.Running == 1) != ready {
				t.Errorf("explain shows %v", e.Msg)
			}
		})
	}
}
