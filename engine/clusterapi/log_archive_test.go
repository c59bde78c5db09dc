package clusterapi_test

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// archives is nodes whose tasks have written one line each, when they were created.
type archives struct {
	tasks            map[string][]*api.LoggedTask // by node
	silent           string
	queries, streams atomic.Int32
}

func (a *archives) AwaitConnected(context.Context, string) bool { return true }

func (a *archives) Ask(_ context.Context, node string, ask *api.Ask) (*api.Answer, error) {
	if a.queries.Add(1); node == a.silent {
		return nil, errors.New("no answer")
	}
	return &api.Answer{Logs: slices.DeleteFunc(slices.Clone(a.tasks[node]), func(t *api.LoggedTask) bool {
		return !strings.HasPrefix(t.Id, ask.GetLogs().Of)
	})}, nil
}

func (a *archives) Logs(
	_ context.Context, byNode map[string][]string, ask *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	a.streams.Add(1)
	b := &api.LogBatch{}
	for _, ids := range byNode {
		for i, id := range ids {
			b.Lines = append(b.Lines, &api.LogLine{TaskId: id, Time: timestamppb.New(time.Unix(0, ask.Created[i]))})
		}
	}
	slices.SortFunc(b.Lines, func(x, y *api.LogLine) int { return x.Time.AsTime().Compare(y.Time.AsTime()) })
	return emit(b)
}

func TestLogsOfRemovedTasks(t *testing.T) {
	d := newDesk(t)
	d.must(stackOf("s", program("web")))
	old := &api.Node{Id: "old", Name: "old", Facts: &api.NodeFacts{CommandSet: 11, Runtimes: []*api.RuntimeFacts{{}}}}
	require.NoError(t, errors.Join(d.world.NodeUp(old), d.world.NodeUp(&api.Node{Id: "c", Name: "c"})))
	live := d.View().Task("s/web.1#1")
	now := live.CreatedAt.AsTime().UnixNano()
	tasks := map[string][]*api.LoggedTask{live.NodeId: {{Id: live.Id, Created: now}}}
	for i, id := range append([]string{"s/web.2#1", "s/web.2#1", live.Id}, slices.Repeat([]string{"s/x.1#1"}, 7)...) {
		node := []string{"a", "b"}[i%2]
		tasks[node] = append(tasks[node], &api.LoggedTask{Id: id, Created: now - int64(i+1)})
	}
	const searched = "only the newest 100 of 101 removed tasks were searched: " +
		"to search all, run `orch logs --grep` without --follow"
	d.must(stackOf("many", program("web")))
	for range 101 {
		tasks["c"] = append(tasks["c"], &api.LoggedTask{Id: "many/x.1#1", Created: now - 1})
	}
	_, h := apiconnect.NewClusterServiceHandler(d.Server)
	server := httptest.NewServer(h)
	defer server.Close()
	client := apiconnect.NewClusterServiceClient(server.Client(), server.URL)
	const warning = "node a didn't answer: the logs of removed tasks may be incomplete"
	for _, row := range []struct {
		request          *api.LogsRequest
		silent           string
		want             string // the ages of the tasks
		queries, streams int32
	}{
		{&api.LogsRequest{Stack: "s", Tail: -1}, "", "10 9 8 7 6 5 4 3 2 1 0", 3, 3},
		{&api.LogsRequest{Stack: "s", Service: "web.1", Tail: -1}, "", "3 0", 3, 2},
		{&api.LogsRequest{Stack: "s", Service: "web.2", Tail: -1}, "", "2 1", 3, 2},
		{&api.LogsRequest{Stack: "s", Service: "web.2", Tail: -1, Node: "b"}, "", "2", 1, 1},
		{&api.LogsRequest{Stack: "s", Service: "web.2", Tail: -1}, "a", warning + " 2", 3, 1},
		{&api.LogsRequest{Stack: "s", Service: "web.1", Tail: 1}, "c", "3 0", 3, 2},
		{&api.LogsRequest{Stack: "s", Service: "x", Tail: 1}, "", "9 8 7 6 5 4", 3, 2},
		{&api.LogsRequest{Stack: "s", Service: "x", Tail: 1, Filter: &api.LogFilter{}}, "", "10 9 8 7 6 5 4", 3, 2},
		{&api.LogsRequest{Task: "s/web.2#1", Tail: -1, Follow: true}, "", "1", 3, 1},
		{&api.LogsRequest{Stack: "many", Service: "x", Run: 1, Tail: 1, Follow: true, Filter: &api.LogFilter{}},
			"", searched + strings.Repeat(" 1", 100), 3, 1},
		{&api.LogsRequest{Task: live.Id, Tail: -1}, "", "0", 0, 1},
		{&api.LogsRequest{Task: "s/web.3#1", Tail: -1}, "a",
			`not_found: cannot find a log of "s/web.3#1": node a didn't answer, and may have it`, 3, 0},
		{&api.LogsRequest{Stack: "s", Service: "web.9", Tail: -1}, "",
			"not_found: there is no slot \"s/web.9\"; `orch ps s/web` lists them", 3, 0},
		{&api.LogsRequest{Task: "gone/web.1#1", Stack: "s", Tail: -1}, "",
			"not_found: there is no task \"gone/web.1#1\"; `orch ps --all` lists them", 0, 0},
	} {
		nodes := &archives{tasks: tasks, silent: row.silent}
		d.Nodes, d.LogSource = nodes, nodes
		s, err := client.Logs(t.Context(), connect.NewRequest(row.request))
		require.NoError(t, err)
		var got []string
		for s.Receive() {
			for _, l := range s.Msg().Lines {
				got = append(got, fmt.Sprint(now-l.Time.AsTime().UnixNano()))
			}
			if s.Msg().Error != "" {
				got = append(got, s.Msg().Error)
			}
		}
		if s.Err() != nil {
			got = append(got, s.Err().Error())
		}
		require.NoError(t, s.Close())
		require.Equal(t, []any{row.want, row.queries, row.streams},
			[]any{strings.Join(got, " "), nodes.queries.Load(), nodes.streams.Load()}, "%v", row.request)
	}
}
