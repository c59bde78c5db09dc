package clusterapi

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
)

func TestAKilledTaskIsListedAndExplained(t *testing.T) {
	w := simulate.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
		Name: "web", Mode: api.ModeReplicated, Replicas: 1,
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
	}}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	report := &api.ReportStatus{NodeId: "a", Statuses: []*api.TaskStatus{{
		TaskId: "app/web.1#1", State: api.TaskState_TASK_STATE_STOPPED, IgnoredStopSignal: true, Message: "killed",
	}}}
	_, err = w.Propose(&api.Command{Kind: &api.Command_Reports{Reports: &api.Reports{
		Reports: []*api.ReportStatus{report},
	}}})
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	require.Equal(t, 1, w.Serving("app/web"))

	v := w.State.View()
	listed := listTasks(v, &api.ListTasksRequest{All: true, Summaries: true}, "").Summaries[0]
	require.Equal(t, "stopped", listed.State)
	require.Contains(t, listed.Reason, "killed")
	slots, _ := explainProblemSlots(v, v.Service("app/web"), &api.ServiceStatus{}, volumeNotesOf(v, nil), w.Now)
	require.Len(t, slots, 1)
}
