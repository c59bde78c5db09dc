package render

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestTasksOfAnOlderEngine(t *testing.T) {
	r := &api.ListTasksResponse{
		Tasks: []*api.Task{
			{Id: "s/w.10#1", NodeId: "n", Unreachable: true, Wait: &api.Wait{Reason: "no heartbeat"}},
			{Id: "s/w.2#1", NodeId: "n", Status: &api.TaskStatus{State: api.TaskState_TASK_STATE_RUNNING, Ready: true}},
		},
		NodeNames: map[string]string{"n": "one"}, Images: map[string]string{"s/w.2#1": "web:1"},
	}
	cmd, out := &cobra.Command{}, &strings.Builder{}
	cmd.SetOut(out)
	require.NoError(t, taskTable(r, "table").Print(cmd, "table"))
	require.Regexp(t, `WHY\ns/w.2#1 +running +yes +one +web:1 *\ns/w.10#1 +unreachable +no +one +no heartbeat\n$`,
		out.String())
}

func BenchmarkTenThousandTasks(b *testing.B) {
	var all []*api.TaskSummary
	for i := range 10_000 {
		all = append(all, &api.TaskSummary{
			Id: fmt.Sprintf("shop/web.%d#1", i), State: "running", Node: "node-1", Since: timestamppb.Now(),
		})
	}
	slices.SortFunc(all, func(a, b *api.TaskSummary) int { return strings.Compare(a.Id, b.Id) })
	cmd := &cobra.Command{}
	cmd.SetOut(io.Discard)
	for b.Loop() {
		r := &api.ListTasksResponse{Summaries: slices.Clone(all)}
		require.NoError(b, taskTable(r, "table").Print(cmd, "table"))
	}
}

func TestExitCodeOfAFailedTask(t *testing.T) {
	code := func(started *timestamppb.Timestamp, code int32) string {
		return ExitCode(&api.Task{Status: &api.TaskStatus{
			State: api.TaskState_TASK_STATE_FAILED, StartedAt: started, ExitCode: code,
		}})
	}
	require.Equal(t, "-", code(nil, 0), "it never started")
	require.Equal(t, "-", code(nil, -1), "its runtime has no code")
	require.Equal(t, "3", code(nil, 3), "it ended before it was seen running")
	require.Equal(t, "0", code(timestamppb.Now(), 0), "it was stopped for its health check")
}
