package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/web/chart"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/state/phrase"
)

const carefulStrategy = `def _gate(r):
    """Waits for an operator.

    This is the docstring.
    """
    r.event("ready")
    return r.wait_signal("promote")

def unrelated(r):
    pass
`

// rolloutCluster is a cluster whose service has a canary that waits to be promoted.
type rolloutCluster struct {
	*cluster
	streams    apiconnect.ClusterServiceClient
	status     *api.RolloutStatus
	usage      *api.GetUsageResponse
	previewErr error
	previews   int
}

// rolloutStream serves the status of a rolloutCluster, as only a server can make a stream.
type rolloutStream struct {
	apiconnect.UnimplementedClusterServiceHandler
	c *rolloutCluster
}

func (s rolloutStream) WatchRollout(
	_ context.Context, _ *connect.Request[api.WatchRolloutRequest], out *connect.ServerStream[api.RolloutStatus],
) error {
	return out.Send(s.c.status)
}

func endedOp(op *api.Op, ok bool) *api.Op {
	op.BegunAt, op.EndedAt, op.Ok = timestamppb.New(time.Now().Add(-time.Minute)), timestamppb.Now(), ok
	return op
}

func newRolloutCluster(t *testing.T) *rolloutCluster {
	withImage := func(image string) *api.ServiceSpec { return &api.ServiceSpec{Task: &api.TaskSpec{Image: image}} }
	c := &rolloutCluster{cluster: newFake(3), usage: &api.GetUsageResponse{}, status: &api.RolloutStatus{
		Service: "shop/web", Traffic: &api.TrafficSplit{OldPercent: 67, NewPercent: 33},
		Signals: []*api.Signal{{Name: api.SignalPromote}, {Name: api.SignalPause}, {Name: api.SignalAbort}},
		Rollout: &api.Rollout{
			Id: "shop/web~2", ServiceId: "shop/web", Release: 2, FromVersion: "aaa", ToVersion: "bbb",
			From: withImage("web:1@sha256:11"), To: withImage("web:2@sha256:22"), Phase: api.PhaseForward,
			CreatedAt: timestamppb.New(time.Now().Add(-time.Minute)), Journal: []*api.Op{
				endedOp(&api.Op{Kind: api.OpBegin}, true),
				endedOp(&api.Op{Kind: api.OpSurge, Group: "canary", Count: 1, Reason: evil}, true),
				{Kind: api.OpWaitSignal, Text: "promote", BegunAt: timestamppb.Now(), Origin: "lib/gate.star:7:25"},
			},
		},
	}}
	c.tasks[0].Version, c.tasks[1].Version, c.tasks[2].Version = "aaa", "aaa", "bbb"
	_, handler := apiconnect.NewClusterServiceHandler(rolloutStream{c: c})
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	c.streams = apiconnect.NewClusterServiceClient(server.Client(), server.URL)
	return c
}

func (c *rolloutCluster) WatchRollout(
	ctx context.Context, r *connect.Request[api.WatchRolloutRequest],
) (*connect.ServerStreamForClient[api.RolloutStatus], error) {
	return c.streams.WatchRollout(ctx, r)
}

func (c *rolloutCluster) PreviewRollout(
	context.Context, *connect.Request[api.PreviewRolloutRequest],
) (*connect.Response[api.PreviewRolloutResponse], error) {
	c.previews++
	slots := []string{"shop/web.1"}
	return connect.NewResponse(&api.PreviewRolloutResponse{
		Rollout: c.status.Rollout.Id, Outcome: api.OutcomeSucceeded, Ops: []*api.Op{
			{Seq: 3, Kind: api.OpReplace, Slots: slots}, {Seq: 4, Kind: api.OpWaitHealthy, Slots: slots},
			{Seq: 5, Kind: api.OpSucceed},
		},
	}), c.previewErr
}

func (c *rolloutCluster) GetPlaybook(
	_ context.Context, r *connect.Request[api.GetPlaybookRequest],
) (*connect.Response[api.GetPlaybookResponse], error) {
	if r.Msg.Release > 2 {
		return connect.NewResponse(&api.GetPlaybookResponse{Bundle: &api.Bundle{Hash: "edited"}}), nil
	}
	return connect.NewResponse(&api.GetPlaybookResponse{Bundle: &api.Bundle{Files: []*api.BundleFile{
		{Path: "shop.star"}, {Path: "lib/gate.star", Content: []byte(carefulStrategy)},
	}}}), nil
}

func (c *rolloutCluster) GetUsage(
	context.Context, *connect.Request[api.GetUsageRequest],
) (*connect.Response[api.GetUsageResponse], error) {
	return connect.NewResponse(c.usage), nil
}

func (c *rolloutCluster) SignalRollout(
	_ context.Context, r *connect.Request[api.SignalRolloutRequest],
) (*connect.Response[api.SignalRolloutResponse], error) {
	c.did = append(c.did, r.Msg.Signal+" "+r.Msg.Service)
	return connect.NewResponse(&api.SignalRolloutResponse{}), nil
}

func (c *rolloutCluster) clusterState() *clusterState {
	return &clusterState{
		at: time.Now(), info: &api.InfoResponse{Role: c.role}, tasks: &api.ListTasksResponse{Tasks: c.tasks},
		stacks: []*api.StackStatus{{
			Stack: "shop", Services: []*api.ServiceStatus{{Name: "web", Rollout: c.status.Rollout}},
		}},
	}
}

// expect checks that the page has some texts in this order, and lacks others.
func (c *rolloutCluster) expect(t *testing.T, wanted []string, unwanted ...string) {
	t.Helper()
	page, err := (&session{client: c}).rollout("shop/web")(t.Context(), c.clusterState())
	if err != nil {
		t.Fatal(err)
	}
	html := page.Render()
	rest, found := html, false
	for _, text := range wanted {
		if _, rest, found = strings.Cut(rest, text); !found {
			t.Fatalf("%q is missing or out of order:\n%s", text, html)
		}
	}
	for _, text := range append(unwanted, "<script>", "\x1b", "\u202e", "template:") {
		if strings.Contains(html, text) {
			t.Errorf("the page has %q:\n%s", text, html)
		}
	}
	ids := regexp.MustCompile(` id="[^"]*"`).FindAllString(html, -1)
	if slices.Sort(ids); len(slices.Compact(slices.Clone(ids))) != len(ids) {
		t.Errorf("an id is repeated: %q", ids)
	}
}

func TestRolloutViewOfWaitingCanary(t *testing.T) {
	c := newRolloutCluster(t)
	c.expect(t, []string{
		"Waiting for an operator to promote it", `class="primary"`, "Promote", `class="danger"`, "Abort…",
		"step done", "Run 1 new task", "step current", "step coming", "Replace web.1", "Finish the rollout",
		"web:1<", "2 of 2 ready", "web:2<", "1 of 1 ready", "lib/gate.star:7", "r.event", "<mark>return r.wait_signal",
	}, "docstring", "unrelated", "sha256", `id="charts"`, `id="split"`, "Latency")
	c.role = api.RoleView
	c.expect(t, []string{"Waiting for an operator"}, "<button")
	c.previewErr = errors.New("no leader")
	c.expect(t, []string{"step current", "The coming steps are unknown: no leader", "web:2<"})
	c.status.Rollout = nil
	c.expect(t, []string{"No rollout yet"})
}

func TestRolloutShowsBothSources(t *testing.T) {
	c := newRolloutCluster(t)
	c.status.FromSource = &api.Source{Commit: "1111111111", Subject: "Fix"}
	c.status.ToSource = &api.Source{Commit: "2222222222", Subject: evil}
	c.expect(t, []string{"web:1<", "1111111 (Fix)", "web:2<", "2222222 ("})
	html := (&session{client: c}).rolloutNotice(t.Context(), c.clusterState(), "shop/web").element("n").Render()
	if !strings.Contains(html, "1111111 (Fix) → 2222222 (") || strings.Contains(html, "<script>") {
		t.Errorf("the notice is %s", html)
	}
}

func TestRolloutViewWithTraffic(t *testing.T) {
	c := newRolloutCluster(t)
	c.status.Traffic.MirrorPercent = 20
	intervals := []*api.TrafficInterval{{Age: 2, Requests: 150, Failures: 15, Latency: []uint32{150}}}
	c.usage.Nodes = map[string]*api.NodeUsage{"n": {Time: timestamppb.Now(), Traffic: &api.TrafficHistory{
		Interval: durationpb.New(15 * time.Second), Until: timestamppb.Now(), Length: 8,
		Versions: []*api.VersionTraffic{
			{Service: "shop/web", Version: "aaa", Intervals: intervals},
			{Service: "shop/web", Version: "bbb", Intervals: intervals},
		},
	}}}
	c.expect(t, []string{
		"<b>67%</b> old", "<b>33%</b> new", "copies of 20%", `id="requests"`, "<title>Run 1 new task",
		`<path class="old"`, `<path class="new"`, `id="errors"`, `id="latency"`,
	}, "exclude")
	c.usage.Silent, c.usage.Nodes["old"] = map[string]string{"far": "timeout"}, &api.NodeUsage{Time: timestamppb.Now()}
	c.expect(t, []string{"did not respond: far.", "older version of orch: old."})
}

func TestRolloutViewAfterFailure(t *testing.T) {
	c := newRolloutCluster(t)
	r := c.status.Rollout
	const why = "web.3 exited with 1"
	r.Journal = append(r.Journal[:2],
		endedOp(&api.Op{Kind: api.OpWaitHealthy, Slots: []string{"shop/web.3"}, Reason: why}, false),
		endedOp(&api.Op{Kind: api.OpFail, Policy: api.OnFailureRollback, Reason: why}, true),
		endedOp(&api.Op{Kind: api.OpBegin, Text: "rollback"}, true), endedOp(&api.Op{Kind: api.OpSucceed}, true))
	r.Phase, r.Outcome, r.Reason, c.status.Signals = api.PhaseRollback, api.OutcomeRolledBack, why, nil
	c.expect(t, []string{
		"Rolled back to web:1", why, "step failed bad", "Wait until web.3 is healthy", "Give up and roll back",
		"Finish the rollback",
	}, "step coming", "step current", "<button")
	r.Journal[2].Reason, r.Journal[2].ReasonPhrase = "", phrase.RolloutRolledBack
	r.Journal = slices.Delete(r.Journal, 3, 4)
	c.expect(t, []string{"step interrupted", "Start the rollback"}, "step failed")
}

func TestRolloutViewWhileRollingBack(t *testing.T) {
	c := newRolloutCluster(t)
	r := c.status.Rollout
	r.Journal = append(r.Journal[:2],
		endedOp(&api.Op{Kind: api.OpFail, Policy: api.OnFailureRollback}, true),
		endedOp(&api.Op{Kind: api.OpBegin, Text: "rollback"}, true),
		&api.Op{Kind: api.OpWaitHealthy, Slots: []string{"shop/web.1"}, BegunAt: timestamppb.Now()})
	r.Phase, r.Reason, c.status.Signals = api.PhaseRollback, "too many errors", nil
	c.status.WaitsFor = "waiting for web.1"
	c.expect(t, []string{
		`badge warn">rolling back`, "notice warn", "Rolling back to web:1", "Too many errors.", "Waiting for web.1.",
		"Give up and roll back", "step current", "Wait until web.1 is healthy", "Finish the rollback",
	}, "Promote", "notice good")
}

func TestRolloutViewAfterItHasStopped(t *testing.T) {
	for outcome, want := range map[string][]string{
		api.OutcomeFailed:        {`badge bad">failed`, "notice bad", "Failed"},
		api.OutcomeNeedsOperator: {`badge bad">needs an operator`, "notice bad", "Needs an operator"},
	} {
		t.Run(outcome, func(t *testing.T) {
			c := newRolloutCluster(t)
			r := c.status.Rollout
			r.Outcome, r.Reason, r.EndedAt = outcome, "web.3 exited with 1", timestamppb.Now()
			r.Journal[2] = endedOp(&api.Op{Kind: api.OpWaitHealthy, Slots: []string{"shop/web.3"}, Reason: evil}, false)
			c.status.Signals = []*api.Signal{{Name: api.SignalRetry}}
			want = append(want, "web.3 exited with 1.", `class="primary"`, "Retry", "step failed bad")
			c.expect(t, want, "step current", "Promote", "Deadline")
		})
	}
}

// Each page shows a measure once, for the last minute, although the newest sample differs from it.
func TestPromoteComesWithTheFiguresOfBothVersions(t *testing.T) {
	c, p := newRolloutCluster(t), newStackPage(t)
	p.cs = c.clusterState()
	p.cs.nodes = &api.ListNodesResponse{}
	s, canaries := &session{client: c}, canaryTraffic{}
	overview := func() string {
		canaries["shop/web"] = &polled[api.GetUsageResponse]{value: c.usage, at: time.Now().Add(time.Hour)}
		return s.attention(t.Context(), p.cs, diagnosis{}, canaries, false).Render()
	}
	p.has(overview(), "no HTTP requests to compare", "Promote")

	c.usage.Nodes = map[string]*api.NodeUsage{"n": {Time: timestamppb.Now(), Traffic: &api.TrafficHistory{
		Interval: durationpb.New(15 * time.Second), Until: timestamppb.Now(), Length: 8,
		Versions: []*api.VersionTraffic{
			{Service: "shop/web", Version: "aaa", Intervals: []*api.TrafficInterval{
				{Requests: 180, FirstBucket: 10, Latency: []uint32{180}},
			}},
			{Service: "shop/web", Version: "bbb", Intervals: []*api.TrafficInterval{
				{Age: 4, Requests: 900, Failures: 900, FirstBucket: 50, Latency: []uint32{900}},
				{Age: 3, Requests: 299, Failures: 20, FirstBucket: 20, Latency: []uint32{299}},
				{Requests: 1, Failures: 1, FirstBucket: 40, Latency: []uint32{1}},
			}},
		},
	}}}
	p99 := func(bucket int) string { return chart.Seconds.Format(api.LatencyBound(bucket).Seconds()) }
	p.has(overview(), "Last minute", `Old<td class="">3/s<td class="">0%<td class="">`+p99(10),
		`New<td class="">5/s<td class="bad">7%<td class="">`+p99(20), "!did not report")
	c.expect(t, []string{"Last minute", ">3/s<", p99(10), "Last minute", ">5/s<", ">7%<", p99(20)}, "<b>100%")

	c.usage.Silent = map[string]string{"far": "timeout"}
	p.has(overview(), "did not report their traffic: far.")
	require.Contains(t, compareVersions(c.status.Rollout, nil, errors.New("no leader")).Note, "unknown: no leader")
}

func TestAnOperatorsRollbackIsWordedAsOne(t *testing.T) {
	c := newRolloutCluster(t)
	r := c.status.Rollout
	r.Plain, r.From, r.To, c.status.Signals = true, r.To, r.From, c.status.Signals[1:]
	r.Journal[0].Text = "rollback"
	r.Journal = append(r.Journal[:1], &api.Op{Kind: api.OpReplace, Slots: []string{"shop/web.2"}, BegunAt: r.CreatedAt})
	unwanted := []string{"Strategy", `id="source"`, "Rolling out", "Rolled out", "Finish the rollout", "<b>new"}
	c.expect(t, []string{
		"Rollback of shop/web", "Rolling back to web:1", "Abort the rollback", "Roll back web.2", "Finish the rollback",
		"Outgoing", "web:2", "Restored", "web:1",
	}, unwanted...)
	r.Outcome = api.OutcomeSucceeded
	c.expect(t, []string{"notice good", "Rolled back to web:1"}, unwanted...)
	r.Outcome, r.Phase = api.OutcomeRolledBack, api.PhaseRollback
	r.Journal = append(r.Journal,
		endedOp(&api.Op{Kind: api.OpBegin, Text: "rollback"}, true), endedOp(&api.Op{Kind: api.OpSucceed}, true))
	c.expect(t, []string{"undone, so the service runs web:2", "Finish undoing the rollback"}, "Rolled back to")
	r.Outcome, r.Phase, r.Kept = api.OutcomeSucceeded, api.PhaseForward, true
	c.expect(t, []string{"Rollout of", "notice warn", "rollback failed, so the service keeps web:1"}, "Rolled back to")
}

func TestRollBackIsOfferedDuringARollout(t *testing.T) {
	c, p := newRolloutCluster(t), newStackPage(t)
	c.earlier, p.cs = 1, c.clusterState()
	p.cs.stacks[0].Services[0].Converged = true
	r := c.status.Rollout
	for _, next := range []func(){
		func() {}, func() { r.Journal[2].Kind = api.OpPause }, func() { r.Outcome = api.OutcomePaused },
	} {
		next()
		for _, address := range []string{"/rollout/shop/web", "/service/shop/web"} {
			p.has(p.openWith(c, address)(), "Roll shop/web back to its version in release 1?")
		}
	}
	r.Outcome = api.OutcomeRolledBack
	p.has(p.openWith(c, "/rollout/shop/web")(), "!Roll shop/web back")
}

func TestBuildsAreNotShortenedLikeTags(t *testing.T) {
	r := newRolloutCluster(t).status.Rollout
	r.From.Task.Image, r.To.Task.Image = "build:apps/web@2ca", "build:apps/web@ee9"
	if got := serviceImage(&api.ServiceStatus{Rollout: r}, imageWithoutRegistry); got != "build:apps/web@2ca → ee9" {
		t.Error(got)
	}
}

func TestRolloutSuccessDoesNotHideABrokenService(t *testing.T) {
	c := newRolloutCluster(t)
	c.status.Rollout.Outcome, c.status.Signals = api.OutcomeSucceeded, nil
	c.expect(t, []string{"notice good", "Rolled out web:2"})
	c.status.Status = &api.ServiceStatus{State: api.ServiceFailing, Want: 1, Reason: evil}
	c.expect(t, []string{"notice bad", "The service is now down."})
}

func TestRolloutVersionsWithOneImage(t *testing.T) {
	c := newRolloutCluster(t)
	r := c.status.Rollout
	r.To.Task = &api.TaskSpec{Image: r.From.Task.Image, Env: map[string]string{"LEVEL": "debug", "X": evil}}
	c.expect(t, []string{"Before release 2", "env[LEVEL]: not set", "Release 2", "env[LEVEL]: &#34;debug"})
	long := strings.Repeat("x", 100)
	if a, b := differingParts(long+"1"+long, long+"2"+long); a == b || len(a) > 40 {
		t.Errorf("long values are shown as %q and %q", a, b)
	}
}

func TestRolloutViewHasReadableDurations(t *testing.T) {
	c, hours := newRolloutCluster(t), durationpb.New(6*time.Hour)
	r := c.status.Rollout
	r.To.Task = &api.TaskSpec{Image: r.From.Task.Image, StopGrace: hours}
	r.Journal[1] = endedOp(&api.Op{Kind: api.OpAnalyze, Interval: hours, Reason: "9 requests in 6h0m0s"}, false)
	c.expect(t, []string{"6h apart", "9 requests in 6h.", "stop_grace: ", "6h"}, "0m0s", "21600")
}

func TestRolloutButtonsHaveOnePrimary(t *testing.T) {
	for _, test := range []struct{ outcome, phase, last, want string }{
		{api.OutcomePaused, api.PhaseForward, api.OpPause, "Resume:primary Retry:"},
		{api.OutcomePaused, api.PhaseForward, api.OpFail, "Retry:primary"},
		{api.OutcomePaused, api.PhaseRollback, api.OpFail, "Resume:primary Retry:"},
		{api.OutcomeNeedsOperator, api.PhaseForward, api.OpPause, "Retry:primary"},
	} {
		var got []string
		cs := &clusterState{info: &api.InfoResponse{Role: api.RoleDeploy}}
		for _, b := range rolloutButtons(cs, &api.RolloutStatus{
			Rollout: &api.Rollout{Outcome: test.outcome, Phase: test.phase, Journal: []*api.Op{{Kind: test.last}}},
			Signals: []*api.Signal{{Name: api.SignalResume}, {Name: api.SignalRetry}},
		}) {
			got = append(got, b.Label+":"+string(b.Style))
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}

func TestSignalReachesOnlyTheStepThatWasShown(t *testing.T) {
	c := newRolloutCluster(t)
	logins, key := SingleUseLogins(c)
	b := visit(t, listen(t, logins))
	b.get("/login?key=" + key)
	_, page := b.get("/rollout/shop/web")
	token := regexp.MustCompile(`name="token" value="([^"]*)"`).FindStringSubmatch(page)[1]
	form := url.Values{"action": {"signal"}, "token": {token}, "back": {"/rollout/shop/web"}}
	for name, value := range rolloutButtons(c.clusterState(), c.status)[0].Fields {
		form.Set(name, value)
	}
	promote := func(want string) {
		t.Helper()
		if code, text := b.post("/do", form, nil); code != http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("want %q, got %d %s", want, code, text)
		}
	}
	promote("received the signal")
	r := c.status.Rollout
	r.Journal = append(r.Journal, r.Journal[2])
	promote("has left the step")
	r.Journal, r.Id = r.Journal[:3], "shop/web~3"
	promote("has a newer rollout")
	if !slices.Equal(c.did, []string{"promote shop/web"}) {
		t.Errorf("the cluster received %q", c.did)
	}
}

func TestRolloutNoticeEndsWithTheRollout(t *testing.T) {
	c := newRolloutCluster(t)
	s := &session{client: c}
	html := s.rolloutNotice(t.Context(), c.clusterState(), "shop/web").element("n").Render()
	for _, want := range []string{"web:1 → web:2", `href="/rollout/shop/web"`, "Waiting for an operator", "Promote"} {
		if !strings.Contains(html, want) {
			t.Errorf("%q is missing: %s", want, html)
		}
	}
	c.status.Rollout.Outcome = api.OutcomeSucceeded
	if n := s.rolloutNotice(t.Context(), c.clusterState(), "shop/web"); n.element("n") != nil {
		t.Errorf("a rollout that succeeded has a notice: %v", n)
	}
}

func TestRolloutPreviewIsCached(t *testing.T) {
	c := newRolloutCluster(t)
	var p rolloutPreview
	r := c.status.Rollout
	p.update(t.Context(), c, r)
	p.at = p.at.Add(-2 * previewEvery)
	p.update(t.Context(), c, r)
	p.at = time.Now().Add(time.Hour) // however slow the test is, the preview is fresh
	r.Journal = append(r.Journal, &api.Op{Kind: api.OpReplace})
	p.update(t.Context(), c, r)
	if coming, _ := p.after(r); c.previews != 1 || len(coming) != 2 {
		t.Errorf("%d previews, and these ops are coming: %v", c.previews, coming)
	}
	r.Generation++
	if p.update(t.Context(), c, r); c.previews != 2 {
		t.Errorf("%d previews after a change of course", c.previews)
	}
}

func TestLongTimelineIsFolded(t *testing.T) {
	steps := make([]rolloutStep, 100)
	for i := range steps {
		steps[i] = rolloutStep{Number: i + 1, State: stepDone}
		if i > 49 {
			steps[i].State = stepComing
		}
	}
	steps[9].State, steps[49].State = stepFailed, stepCurrent
	var ids []string
	for _, item := range rolloutTimeline(steps, "").Items[0].Items {
		ids = append(ids, item.ID)
	}
	want := "[fold:1 step:10 fold:11 step:48 step:49 step:50 step:51 step:52 step:53 fold:coming step:100]"
	if fmt.Sprint(ids) != want {
		t.Errorf("got %v, want %s", ids, want)
	}
}

func TestRolloutSpan(t *testing.T) {
	now := time.Now()
	for age, want := range map[time.Duration]time.Duration{
		0: time.Minute, 10 * time.Minute: 12 * time.Minute, 5 * time.Hour: time.Hour,
	} {
		if from, to := rolloutSpan(&api.Rollout{CreatedAt: timestamppb.New(now.Add(-age))}, now); to.Sub(from) != want {
			t.Errorf("a rollout of %s has charts of %s, want %s", age, to.Sub(from), want)
		}
	}
}

func TestBriefDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		time.Millisecond: "", 1234 * time.Millisecond: "1.2s", 70 * time.Second: "1m10s", 10 * time.Minute: "10m",
		time.Hour: "1h", 90*time.Minute + time.Second: "1h30m",
	} {
		if got := briefDuration(d); got != want {
			t.Errorf("%s: got %q, want %q", d, got, want)
		}
	}
}

// A rollout that a later release has taken over still runs the code that it started with.
func TestExcerptIsFromTheBundleOfTheRollout(t *testing.T) {
	c := newRolloutCluster(t)
	c.status.Rollout.Release = 3
	c.expect(t, []string{"<mark>return r.wait_signal"})
}

func TestExcerptStaysInItsFunction(t *testing.T) {
	for line, want := range map[int]string{6: "[6 7]", 7: "[6 7]", 10: "[9 10]", 0: "[]", 99: "[]"} {
		var numbers []int
		for _, l := range linesAround(carefulStrategy, line) {
			numbers = append(numbers, l.Number)
		}
		if fmt.Sprint(numbers) != want {
			t.Errorf("the lines around %d are %v, want %s", line, numbers, want)
		}
	}
}
