package web

import (
	"cmp"
	"context"
	"errors"
	"html"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// serviceCluster is a cluster whose service shop/web can be described in detail.
type serviceCluster struct {
	*cluster
	status      *api.ServiceStatus
	explanation *api.Explanation      // nil: the call fails
	usage       *api.GetUsageResponse // nil: the call fails
	explainErr  error
	usageCalls  atomic.Int32
	job         *api.JobStatus
}

func newServiceCluster(tasks int) *serviceCluster {
	return &serviceCluster{cluster: newFake(tasks), status: &api.ServiceStatus{
		Name: "web", Mode: api.ModeReplicated, State: api.ServiceRunning, Converged: true,
		Want: int32(tasks), Ready: int32(tasks),
	}}
}

func (c *serviceCluster) Explain(
	context.Context, *connect.Request[api.ExplainRequest],
) (*connect.Response[api.Explanation], error) {
	if c.explanation == nil {
		return nil, cmp.Or(c.explainErr, errors.New("no explanation"))
	}
	return connect.NewResponse(c.explanation), nil
}

func (c *serviceCluster) GetUsage(
	context.Context, *connect.Request[api.GetUsageRequest],
) (*connect.Response[api.GetUsageResponse], error) {
	if c.usageCalls.Add(1); c.usage == nil {
		return nil, errors.New("no leader")
	}
	return connect.NewResponse(c.usage), nil
}

// open returns a function that renders the view at an address with the current state.
func (c *serviceCluster) open(t *testing.T, address string) func() *tree.Element {
	u, err := url.Parse(address)
	require.NoError(t, err)
	v, err := newSession(t.Context(), c).viewOf(u)
	require.NoError(t, err)
	return func() *tree.Element {
		page, err := v.show(t.Context(), &clusterState{
			info: &api.InfoResponse{Role: c.role}, tasks: &api.ListTasksResponse{Tasks: c.tasks},
			stacks: []*api.StackStatus{{Stack: "shop", Services: []*api.ServiceStatus{c.status}}},
		})
		require.NoError(t, err)
		return page
	}
}

// text returns the page at an address, unescaped. Nothing in it may be more than text.
func (c *serviceCluster) text(t *testing.T, address string) string {
	page := c.open(t, address)().Render()
	for _, bad := range []string{"<script", "\x1b", "\u202e", "template:"} {
		require.NotContains(t, page, bad)
	}
	return html.UnescapeString(page)
}

func TestServiceThatIsDown(t *testing.T) {
	c := newServiceCluster(1)
	c.status.State, c.status.Converged, c.status.Ready = api.ServiceFailing, false, 0
	c.status.Reason, c.status.LastFailure = "web.1 exited: "+evil, "exited"
	require.Contains(t, c.text(t, "/service/shop/web"), "no explanation")

	nodes := []*api.NodeFit{{Node: "a", Reasons: []string{evil}}, {Node: "b", Reasons: []string{evil}}}
	c.explanation = &api.Explanation{Slots: []*api.SlotExplanation{{Id: "shop/web.1", Tasks: c.tasks, Nodes: nodes}}}
	require.Contains(t, c.text(t, "/service/shop/web"), "a, b")
	page := c.open(t, "/service/shop/web")()
	first, last := page.Items[1].Render(), page.Items[len(page.Items)-1].Render()
	require.Contains(t, first, "Health: down")
	require.Equal(t, 1, strings.Count(first, "exited"))
	require.True(t, strings.HasPrefix(last, "<details"), last)
}

func TestServiceImagesDuringRollout(t *testing.T) {
	tasks := newFake(3).tasks
	svc := &api.ServiceStatus{Image: "web:2@sha256:ab", Version: "b", Rollout: &api.Rollout{FromVersion: "a"}}
	images := map[string]string{tasks[0].Id: "web:2@sha256:ab", tasks[1].Id: "web:1", tasks[2].Id: "web:1"}
	require.Equal(t, []fact{
		{"Image, 2 tasks", cell{Text: "web:1", IsCode: true}}, {"New image, 1 task", cell{Text: "web:2", IsCode: true}},
	}, serviceImageFacts(svc, tasks, images))
	require.Equal(t, []fact{{"Image", cell{Text: "web:2", IsCode: true}}}, serviceImageFacts(svc, tasks[:1], images))
}

func TestServiceCharts(t *testing.T) {
	c := newServiceCluster(1)
	require.Contains(t, c.text(t, "/service/shop/web"), "The charts can't be shown")

	now, interval := timestamppb.Now(), durationpb.New(15*time.Second)
	node := &api.NodeUsage{Tasks: []*api.TaskUsage{{TaskId: c.tasks[0].Id, History: &api.UsageHistory{
		Until: now, Interval: interval, Cpus: []float32{0.1, 0.25}, Memory: []uint64{1, 2},
	}}}}
	c.usage = &api.GetUsageResponse{Nodes: map[string]*api.NodeUsage{"n": node}}
	page := c.text(t, "/service/shop/web")
	require.Contains(t, page, "<b>17.5%</b> last minute")
	require.NotContains(t, page, "Requests")
	require.Contains(t, page, "CPU per task")
	require.Contains(t, page, "they run an older version of orch: n.")

	node.Traffic = &api.TrafficHistory{Until: now, Interval: interval, Length: 1, Versions: []*api.VersionTraffic{
		{Service: "shop/web", Intervals: []*api.TrafficInterval{{Requests: 30}}},
	}}
	require.Contains(t, c.text(t, "/service/shop/web"), "<b>2/s</b> last minute")

	c.usage.Silent = map[string]string{"far": "timeout", evil: "timeout"}
	require.Contains(t, c.text(t, "/service/shop/web"), " and far.")
}

func TestServicePatchesSpareTheLog(t *testing.T) {
	c := newServiceCluster(2)
	show := c.open(t, "/service/shop/web")
	before := show()
	require.Empty(t, tree.Diff(before, show()))
	c.set(1, false, "it broke")
	c.status.State, c.status.Converged, c.status.Ready = api.ServiceDegraded, false, 1
	patches := tree.Diff(before, show())
	require.NotEmpty(t, patches)
	for _, p := range patches {
		require.NotEqual(t, "log-of", p.ID)
		require.NotContains(t, p.HTML, `id="log"`)
	}
	require.Equal(t, 1, int(c.usageCalls.Load()))
}

func TestServiceWithManyTasks(t *testing.T) {
	c := newServiceCluster(200)
	c.set(199, false, "it broke")
	page := c.text(t, "/service/shop/web")
	require.Equal(t, listedTasks, strings.Count(page, `id="task:`))
	require.Contains(t, page, "it broke")
	require.Equal(t, 200, strings.Count(c.text(t, "/service/shop/web?tasks=all"), `id="task:`))
}

func TestTaskView(t *testing.T) {
	const address = "/task/shop/web.1%231"
	c := newServiceCluster(1)
	require.Contains(t, c.text(t, address), `id="console"`)
	c.role = api.RoleView
	require.NotContains(t, c.text(t, address), `id="console"`)

	c.tasks[0].Status = &api.TaskStatus{State: api.TaskState_TASK_STATE_FAILED, ExitCode: 3, Message: evil}
	c.explanation = &api.Explanation{Slots: []*api.SlotExplanation{{Tasks: c.tasks}}}
	c.role, c.tasks = api.RoleDeploy, nil
	page := c.text(t, address)
	require.Contains(t, page, "<strong>Failed</strong>")
	require.NotContains(t, page, `id="console"`)
}

func TestTasksShowTheirRoles(t *testing.T) {
	c := newServiceCluster(1)
	c.tasks[0].Status.Roles = []string{"backup", "primary"}
	require.Contains(t, c.text(t, "/service/shop/web"), "backup, primary")
	require.Contains(t, c.text(t, "/task/shop/web.1%231"), "backup, primary")
}

func TestRemovedTaskHasItsLog(t *testing.T) {
	c := newServiceCluster(1)
	c.explainErr = connect.NewError(connect.CodeNotFound, errors.New("there is no task"))
	require.Contains(t, c.text(t, "/task/shop/web.2%231"), `id="log"`)
}

func TestLogSearch(t *testing.T) {
	c := newServiceCluster(1)
	page := c.text(t, "/service/shop/web?grep=a(")
	require.Contains(t, page, "not a valid regular expression: missing closing )")
	require.Contains(t, page, `<code>a\(</code>`)
	require.Nil(t, logsOf(&url.URL{Path: "/service/shop/web", RawQuery: "grep=a("}))
	c.text(t, "/service/shop/web?grep="+url.QueryEscape(evil))

	r := logsOf(&url.URL{Path: "/job/shop/web", RawQuery: "grep=a.b&run=4"})
	require.Equal(t, []any{"shop", "web", "a.b", uint64(4)}, []any{r.Stack, r.Service, r.Filter.Grep, r.Run})
}

func TestLogLines(t *testing.T) {
	lines := logLinesOf(&api.LogBatch{Error: "node a is down", Lines: []*api.LogLine{
		{TaskId: "shop/web.1#2", Time: timestamppb.New(time.Unix(1, 5)), Text: []byte("hello\r")},
	}})
	lines[0].Time = ""
	require.Equal(t, []logLine{
		{At: "1000000005", Task: "web.1#2", Text: "hello"}, {Text: "node a is down", Error: true},
	}, lines)
}
