package web

import (
	"context"
	"net/url"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/monitor/problem"
)

func TestAcknowledgingIsOfferedToThoseWhoMay(t *testing.T) {
	_, cs := overviewState(t, newAdminCluster())
	cs.nodeNamed("n3").Status = api.NodeUp
	cs.info.Cluster = &api.Cluster{Version: api.CommandSet}
	f := onNodes(problem.CodeDiskFull, "the disk is full", "prune", "n1")[0]
	render := func() string {
		cs.info.Leader = "n1"
		return cs.problems([]problem.Finding{f})[0].element("n").Render()
	}
	checkOffers(t, cs, "|| acknowledge", render)
	f.Subject = problem.Subject{Kind: problem.KindStack, ID: "shop", Stack: "shop"}
	checkOffers(t, cs, "acknowledge", render)

	f.Acknowledgement = &api.Acknowledgement{By: "ann", Comment: evil}
	checkOffers(t, cs, "withdraw", render)
	require.Contains(t, render(), "notice idle")
	require.Contains(t, render(), "Acknowledged by ann until it changes")
	require.NotContains(t, render(), "<script>")
}

type acknowledgingCluster struct {
	clients.Cluster
	got []*api.AcknowledgeProblemRequest
}

func (c *acknowledgingCluster) AcknowledgeProblem(
	_ context.Context, r *connect.Request[api.AcknowledgeProblemRequest],
) (*connect.Response[api.AcknowledgeProblemResponse], error) {
	c.got = append(c.got, r.Msg)
	return connect.NewResponse(&api.AcknowledgeProblemResponse{}), nil
}

func TestTheFormAcknowledgesEachProblemOfItsNotice(t *testing.T) {
	c := &acknowledgingCluster{}
	form := url.Values{"id": {"n1"}, "code": {"disk_full port_taken"}, "reason": {"known"}, "for": {"soon"}}
	_, err := actionNamed("acknowledge")(t.Context(), c, form)
	require.ErrorContains(t, err, "such as 4h")
	form.Set("for", "2d")
	_, err = actionNamed("acknowledge")(t.Context(), c, form)
	require.NoError(t, err)
	require.Len(t, c.got, 2)
	require.Equal(t, "port_taken n1 known", c.got[1].Code+" "+c.got[1].Subject+" "+c.got[1].Comment)
	require.Equal(t, 48*time.Hour, c.got[1].Duration.AsDuration())
}

func TestTheNoticeOfAPausedRolloutAcknowledgesItsProblem(t *testing.T) {
	c := newRolloutCluster(t)
	c.status.Rollout.Outcome = api.OutcomePaused
	s, cs := overviewState(t, c)
	cs.info.Cluster = &api.Cluster{Version: api.CommandSet}
	cs.service("shop/web").Rollout = c.status.Rollout
	f := problem.Finding{
		Code: problem.CodeServiceFailing, About: "service shop/web", Problem: "as doctor says",
		Subject: problem.Subject{Kind: problem.KindService, ID: "shop/web", Stack: "shop"},
	}
	render := func() string {
		d := diagnosis{at: time.Now(), findings: []problem.Finding{f}}
		return s.attention(t.Context(), cs, d, canaryTraffic{}, false).Render()
	}
	require.Contains(t, render(), `value="acknowledge"`)
	require.NotContains(t, render(), "doctor says")

	f.Acknowledgement = &api.Acknowledgement{By: "ann"}
	require.Contains(t, render(), `value="withdraw"`)
	require.NotContains(t, render(), `value="acknowledge"`)
}
