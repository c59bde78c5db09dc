package clusterapi_test

import (
	"context"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/state"
)

// oneLiveLog is like archives, but the log of one task never ends.
type oneLiveLog struct {
	archives
	live *api.Task
}

func (l *oneLiveLog) Logs(
	ctx context.Context, byNode map[string][]string, r *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	err := l.archives.Logs(ctx, byNode, r, emit)
	if slices.Contains(byNode[l.live.NodeId], l.live.Id) {
		<-ctx.Done()
	}
	return err
}

func TestFollowASlotWhoseOldestTaskStillRuns(t *testing.T) {
	d := newDesk(t)
	const beforeReady, always = -1, -1
	d.world.Break("web:2", "broke", beforeReady, always)
	d.world.Break("web:3", "broke", beforeReady, always)
	for _, image := range []string{"web:1", "web:2", "web:3"} {
		web := container("web")
		web.Task.Image, web.Update = image, &api.RolloutPolicy{Order: api.OrderStartFirst}
		d.must(stackOf("s", web))
		require.NoError(t, d.world.Advance(10*time.Minute))
	}
	tasks := d.View().TasksIn("s/web.1")
	require.True(t, len(tasks) >= 3 && state.Live(tasks[0]), d.world.Show())
	nodes := &oneLiveLog{live: tasks[0]}
	d.Nodes, d.LogSource = nodes, nodes
	_, handler := apiconnect.NewClusterServiceHandler(d.Server)
	server := httptest.NewServer(handler)
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	request := connect.NewRequest(&api.LogsRequest{Stack: "s", Service: "web.1", Tail: -1, Follow: true})
	stream, err := apiconnect.NewClusterServiceClient(server.Client(), server.URL).Logs(ctx, request)
	require.NoError(t, err)
	var lines []*api.LogLine
	for len(lines) < len(tasks) && stream.Receive() {
		lines = append(lines, stream.Msg().Lines...)
	}
	require.Len(t, lines, len(tasks))
}
