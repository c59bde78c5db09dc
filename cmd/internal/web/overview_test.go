package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/verdict"
)

// overviewBrowser returns a browser that has logged in to the page of a cluster.
func overviewBrowser(t *testing.T, c clients.Cluster) *browser {
	logins, key := SingleUseLogins(c)
	b := visit(t, listen(t, logins))
	code, _ := b.get("/login?key=" + key)
	require.Equal(t, http.StatusOK, code)
	return b
}

func overviewState(t *testing.T, c clients.Cluster) (*session, *clusterState) {
	s := newSession(t.Context(), c)
	cs, err := s.watcher.fetch(t.Context(), nil)
	require.NoError(t, err)
	return s, cs
}

// slowBackups is a cluster with a late backup, which it only reports once `answers` is closed.
type slowBackups struct {
	*cluster
	answers chan struct{}
	calls   atomic.Int32
}

func (c *slowBackups) ListBackups(
	ctx context.Context, _ *connect.Request[api.ListBackupsRequest],
) (*connect.Response[api.ListBackupsResponse], error) {
	c.calls.Add(1)
	select {
	case <-c.answers:
	case <-ctx.Done():
	}
	return respond(c.cluster, &api.ListBackupsResponse{Statuses: []*api.BackupStatus{
		{Subject: "shop/data", State: api.BackupLate, Problem: evil, Advice: "run `orch backup run shop/data`"},
	}})
}

func TestOverviewOutlivesAHangingDoctor(t *testing.T) {
	c := &slowBackups{cluster: newFake(1), answers: make(chan struct{})}
	b := overviewBrowser(t, c)
	b.get("/nodes")
	require.Zero(t, c.calls.Load(), "the list of nodes doesn't need the doctor")
	_, text := b.get("/")
	require.Contains(t, text, "Checking for problems")
	require.NotContains(t, text, "Nothing needs you")
	next := b.events("/")
	require.Contains(t, next(), "web.1")
	close(c.answers)
	for got := ""; !strings.Contains(got, "Backup of shop/data"); {
		got = next()
	}
	_, text = b.get("/")
	require.Contains(t, text, `value="run-backup"`)
	require.NotContains(t, text, "<script>a")
}

func TestOverviewAttention(t *testing.T) {
	late := func(n int) (all []problem.Finding) {
		for i := range n {
			id := fmt.Sprint("shop/v", i)
			all = append(all, problem.Finding{
				About: "backup of " + id, Problem: "it is late",
				Subject: problem.Subject{Kind: problem.KindBackup, ID: id},
				Advice:  "run `orch backup run`", Remedy: problem.RemedyRunBackup,
			})
		}
		return all
	}
	down := problem.NodeDown(&api.Node{Name: evil}, time.Now())
	down.Consequences = late(5)
	kill := func(s *clusterState) {
		s.nodes.Nodes[0].Status = api.NodeDown
		s.nodes.Nodes[0].StatusSince = timestamppb.New(time.Now().Add(-7 * time.Hour))
	}
	gone := problem.Subject{Kind: problem.KindStack, ID: "gone"}
	for name, c := range map[string]struct {
		spoil      func(*clusterState)
		findings   []problem.Finding
		err        error
		showAll    bool
		has, lacks string
	}{
		"healthy": {has: "Nothing needs you", lacks: "notice"},
		"error":   {err: errors.New("timed out"), has: "timed out", lacks: "Nothing needs you"},
		"failed since": {
			spoil: func(s *clusterState) {
				s.stacks[0].Services[0] = &api.ServiceStatus{Name: "web", State: api.ServiceFailing, Want: 1}
			},
			lacks: "Nothing needs you",
		},
		"first start": {
			spoil: func(s *clusterState) {
				cause := &api.VerdictCause{Code: api.CauseFirstStart}
				s.stacks[0].Health = &api.HealthVerdict{State: api.HealthDown, Cause: cause}
				s.stacks[0].Change = &api.ChangeVerdict{State: api.ChangeProgressing}
			},
			has: "Stack shop is still starting.", lacks: "notice",
		},
		"no leader": {
			spoil: func(s *clusterState) { s.info.Leader = "" }, has: "no leader", lacks: "Nothing needs you",
		},
		"down since":   {spoil: kill, has: "down for 7h", lacks: "Nothing needs you"},
		"down once":    {spoil: kill, findings: []problem.Finding{down}, has: "Show all 5", lacks: "down for 7h"},
		"consequences": {findings: []problem.Finding{down}, showAll: true, has: `value="shop/v4"`, lacks: "Show all"},
		"starting":     {findings: []problem.Finding{{Severity: problem.Transient}}, lacks: "notice"},
		"critical":     {findings: []problem.Finding{{Severity: problem.Critical}}, has: "notice bad", lacks: "warn"},
		"removed":      {findings: []problem.Finding{{About: "stack gone", Subject: gone}}, lacks: "/stack/gone"},
		"capped":       {findings: late(5), has: "Show 2 more", lacks: "shop/v3"},
		"all":          {findings: late(5), showAll: true, has: "shop/v4", lacks: "more"},
		"viewer": {
			spoil: func(s *clusterState) { s.info.Role = api.RoleView }, findings: late(1),
			has: "Run <code>orch backup run", lacks: "<form",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, cs := overviewState(t, newFake(1))
			if c.spoil != nil {
				c.spoil(cs)
			}
			text := s.attention(t.Context(), cs, diagnosis{time.Now(), c.findings, c.err}, nil, c.showAll).Render()
			require.Contains(t, text, c.has)
			require.NotContains(t, text, c.lacks)
		})
	}
}

// unknownRollouts is a cluster that can't tell the state of rollouts.
type unknownRollouts struct{ *cluster }

func (unknownRollouts) WatchRollout(
	context.Context, *connect.Request[api.WatchRolloutRequest],
) (*connect.ServerStreamForClient[api.RolloutStatus], error) {
	return nil, errors.New("no leader")
}

func TestOverviewShowsAPausedRolloutOnce(t *testing.T) {
	s, cs := overviewState(t, unknownRollouts{newFake(1)})
	cs.stacks[0].Outcome = api.OutcomePaused
	cs.service("shop/web").Rollout = &api.Rollout{ServiceId: "shop/web", Outcome: api.OutcomePaused}
	paused := problem.Finding{
		Code: problem.CodeReleaseHalted, Subject: problem.Subject{Kind: problem.KindStack, ID: "shop"},
	}
	e := s.attention(t.Context(), cs, diagnosis{at: time.Now(), findings: []problem.Finding{paused}}, nil, false)
	require.Len(t, e.Items, 1)
	require.Equal(t, "rollout:shop/web", e.Items[0].ID)
	require.Contains(t, e.Items[0].HTML, "notice warn")
}

func TestOverviewShowsAFailedServiceOnce(t *testing.T) {
	_, cs := overviewState(t, newFake(1))
	web := problem.Subject{Kind: problem.KindService, ID: "shop/web"}
	all := cs.problems([]problem.Finding{{
		Problem: "it has no database", Subject: web, See: web, Consequences: []problem.Finding{{
			Code: problem.CodeReleaseFailed, Subject: problem.Subject{Kind: problem.KindStack, ID: "shop"},
			Problem: "a probe failed", Remedy: problem.RemedyRollBackStack,
		}},
	}})
	require.Len(t, all, 1)
	text := all[0].element("n").Render()
	require.Equal(t, 1, strings.Count(text, "no database"))
	require.Contains(t, text, "probe failed", "the release may have failed for another reason")
	require.Regexp(t, `(?s)"/service/shop/web">Details.*"/stack/shop">Review and roll back`, text)
}

func TestPagesSayOnceWhatServesAfterARollback(t *testing.T) {
	const why = "web.3 failed: no config"
	c := newRolloutCluster(t)
	r, p := c.status.Rollout, stackPage{T: t, cs: c.clusterState()}
	r.Release, r.Outcome, r.Reason, c.status.Signals = 3, api.OutcomeRolledBack, why, nil
	r.Journal[2] = endedOp(&api.Op{Kind: api.OpWaitHealthy, Reason: why}, false)
	web := &api.ServiceStatus{
		Name: "web", State: api.OutcomeRolledBack, Failed: true, Want: 2, Ready: 2, Reason: why, Rollout: r,
	}
	st := &api.StackStatus{
		Stack: "shop", Release: 3, StableRelease: 2, Failed: true, Outcome: api.OutcomeRolledBack, Reason: why,
		Phase: api.PhaseRollback, FailedLog: "shop/web.3#1", Services: []*api.ServiceStatus{web},
	}
	p.cs.stacks[0], p.cs.nodes, p.cs.info.Leader = st, &api.ListNodesResponse{}, "n"
	p.client = &stackCluster{cluster: c.cluster, releases: []*api.Release{{Number: 3, Reason: why}}}
	overview := p.cs.stackCards(false).Render() + p.cs.problems([]problem.Finding{{
		About: "stack shop", Summary: verdict.AftermathOf(st).Summary(), Problem: why,
		Subject: problem.Subject{Kind: problem.KindStack, ID: "shop"},
	}})[0].element("n").Render()
	pages := []string{overview, p.open("/stack/shop")(), p.openWith(newServiceCluster(2), "/service/shop/web")()}
	for _, page := range pages {
		p.has(page, "2 is serving and healthy; release 3 was rolled back", `warn">rolled back`)
	}
	for _, page := range append(pages, p.openWith(c, "/rollout/shop/web")()) {
		p.has(page, `href="/task/shop/web.3%231">Show the log`)
		require.Equal(t, 1, strings.Count(page, why), page)
	}
	p.has(overview, "<small>release 2<")

	st.Ahead = []string{"db"}
	p.has(p.open("/stack/shop")(), "db is on a newer version", `bad">failed`, "Health: ok")
	st.Ahead, web.Ready = nil, 1
	p.has(p.open("/stack/shop")(), "web is not healthy", `!good">running`)
}

func TestOverviewNetworks(t *testing.T) {
	cs := &clusterState{}
	require.Nil(t, cs.networkTable(false))
	for i := range shownNetworks + 1 {
		cs.networks = append(cs.networks, &api.NetworkStatus{
			Network: &api.Network{Id: fmt.Sprint("shop/n", i), Subnet: fmt.Sprintf("10.0.%d.0/24", i)},
		})
	}
	cs.networks[0].Network.Spec = &api.NetworkSpec{Encrypted: true, Internal: true}
	cs.networks[1].Network.Id = evil
	text := cs.networkTable(false).Render()
	for _, want := range []string{"shop/n0", "10.0.0.0/24", ">encrypted, internal<", "not encrypted", "Show all 6"} {
		require.Contains(t, text, want)
	}
	require.NotContains(t, text, "<script>")
	require.NotContains(t, text, "shop/n5")
	require.Contains(t, cs.networkTable(true).Render(), "shop/n5")
}

func TestOverviewStacks(t *testing.T) {
	c := stackCardOf(&api.StackStatus{Stack: "shop", Converged: true, Services: []*api.ServiceStatus{
		{Name: "web", State: api.ServiceRunning, Want: 2, Ready: 2, Urls: []string{"https://shop.test"}},
		{Name: "db", State: api.ServiceFailing, Want: 1},
	}})
	require.Equal(t, badge{"down", bad}, c.State)
	require.Equal(t, []link{{"shop.test", "https://shop.test"}}, c.URLs)
	require.Equal(t, "down 0/1", c.Services[1].Count)
	require.Contains(t, (&clusterState{}).stackCards(false).Render(), "Deploy your first stack")
}

func TestOverviewShowsACanaryAmongManyTasks(t *testing.T) {
	for _, tasks := range []int{3, shownTiles + 1} {
		c := newFake(tasks)
		c.tasks[0].Version = "b"
		c.tasks[1].NodeId, c.tasks[1].Status = "", nil
		_, cs := overviewState(t, c)
		cs.service("shop/web").Rollout = &api.Rollout{FromVersion: "a", ToVersion: "b"}
		text := cs.nodeCards(nil).Render()
		require.Equal(t, 1, strings.Count(text, "<b>new</b>"))
		require.Equal(t, 3, strings.Count(text, `class="tile `))
		require.Contains(t, text, "No node yet")
	}
}

func (c *adminCluster) Rebalance(
	_ context.Context, r *connect.Request[api.RebalanceRequest],
) (*connect.Response[api.RebalanceResponse], error) {
	c.did = append(c.did, "rebalance "+r.Msg.Stack)
	return respond(c.cluster, &api.RebalanceResponse{Moves: []*api.Move{{}}, Skipped: map[string]string{"a/b": "busy"}})
}

func (c *adminCluster) TestWebhook(
	_ context.Context, r *connect.Request[api.TestWebhookRequest],
) (*connect.Response[api.TestWebhookResponse], error) {
	return nil, errors.New(r.Msg.Name + " answered 404")
}

func TestRemedies(t *testing.T) {
	c := newAdminCluster()
	apply := func(remedy problem.Remedy, subject problem.Subject) (string, error) {
		b := remedyButton(problem.Finding{Remedy: remedy, Subject: subject})
		form := url.Values{}
		for name, value := range b.Fields {
			form.Set(name, value)
		}
		return actionNamed(b.Action)(t.Context(), c, form)
	}
	text, err := apply(problem.RemedyRebalance, problem.Subject{ID: "shop/web", Stack: "shop"})
	require.NoError(t, err)
	require.Equal(t, "Moving 1 task. Skipped a/b: busy.", text)
	_, err = apply(problem.RemedyActivateNode, problem.Subject{ID: "n1"})
	require.NoError(t, err)
	require.Equal(t, []string{"rebalance shop", "active n1"}, c.did)
	_, err = apply(problem.RemedyTestWebhook, problem.Subject{ID: "ops"})
	require.EqualError(t, err, "ops answered 404")
}
