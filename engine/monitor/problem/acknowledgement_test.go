package problem_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/monitor/problem"
	"orch/engine/monitor/webhook"
)

func TestWhatCountsAsAChange(t *testing.T) {
	service := func(version string, ready int32, problems ...*api.ServiceProblem) problem.Evidence {
		web := &api.ServiceStatus{
			Name: "web", Version: version, Want: 3, Running: ready, Ready: ready, Converged: ready == 3,
			State: api.ServiceRunning, Problems: problems,
		}
		if ready < 3 {
			web.State = api.ServiceDegraded
		}
		shop := &api.StackStatus{Stack: "shop", Outcome: api.OutcomeSucceeded, Services: []*api.ServiceStatus{web}}
		return problem.Evidence{Stacks: []*api.StackStatus{shop}}
	}
	warning := func(text string) problem.Evidence {
		return service("a", 3, &api.ServiceProblem{Code: api.SymptomWarning, Text: text, Note: true})
	}
	backup := func(state, text string) problem.Evidence {
		return problem.Evidence{Backups: []*api.BackupStatus{{Subject: "shop/data", State: state, Problem: text}}}
	}
	paused := &api.ServiceProblem{Code: api.SymptomPaused}
	failing := &api.ServiceProblem{Code: api.SymptomRequestsFailing}
	for name, c := range map[string]struct {
		before, after problem.Evidence
		counts        bool
	}{
		"numbers":         {warning("900 MiB behind for 59m3s"), warning("1.2 GiB behind for 3 days"), false},
		"another warning": {warning("the index is stale"), warning("the index is corrupt"), true},
		"more tasks":      {service("a", 1), service("a", 2), false},
		"fewer tasks":     {service("a", 2), service("a", 1), true},
		"a new version":   {service("a", 2), service("b", 2), true},
		"more severe":     {service("a", 2), service("a", 2, paused), true},
		"clients fail":    {service("a", 2, paused), service("a", 2, paused, failing), true},
		"an older backup": {backup(api.BackupLate, "25h old"), backup(api.BackupLate, "3 days old: it runs"), false},
		"a late backup":   {backup(api.BackupFailing, "it failed"), backup(api.BackupLate, "25h old"), true},
	} {
		c.before.Info = &api.InfoResponse{Leader: "n1"}
		c.after.Info = c.before.Info
		found := c.before.Examine()
		c.after.Acknowledgements, _ = problem.Acknowledge(found, found[0].Code, found[0].Subject.ID)
		counting, acknowledged := problem.SplitAcknowledged(c.after.Examine())
		require.Equal(t, c.counts, len(counting) > 0, name)
		require.Equal(t, c.counts, len(acknowledged) == 0, name)
	}
}

func TestACauseIsAcknowledgedWithTheConsequencesInItsStack(t *testing.T) {
	cause := dbDown
	cause.Consequences = []problem.Finding{webDown, webFails, blogDown}
	rows, remaining := problem.Acknowledge([]problem.Finding{cause}, cause.Code, "shop/db")
	require.Len(t, rows, 2)
	require.Equal(t, []problem.Finding{blogDown}, remaining)
	require.Equal(t, rows, problem.Withdraw(rows, cause.Code, "shop/db"))
	require.Equal(t, rows[1:], problem.Withdraw(rows, webFails.Code, "shop/web"))
}

func TestAnAcknowledgedCauseIsOnlyRaisedForAConsequenceThatCounts(t *testing.T) {
	l := newLeader(t)
	cause := diskFull("n1")
	cause.Acknowledgement = &api.Acknowledgement{}
	l.finds(time.Hour, cause)
	l.sent("")
	cause.Consequences = []problem.Finding{blogDown}
	l.finds(time.Hour, cause)
	l.sent("", "problem raised")
	l.sent("blog", "blog/web: problem raised")
}

func TestWebhooksGetNoRepeatsOfAnAcknowledgedProblem(t *testing.T) {
	l := newLeader(t)
	stored := []*api.Acknowledgement{{
		Code: string(problem.CodeServiceWarning), Subject: "shop/report",
		CreatedAt: timestamppb.New(l.now), ExpiresAt: timestamppb.New(l.now.Add(time.Hour)),
	}}
	l.history.IsAcknowledged = func(e *api.Event) bool {
		return problem.RepeatsAcknowledged(e, func() []*api.Acknowledgement { return stored })
	}
	isSent := func(eventType, stack string, after time.Duration) bool {
		e := &api.Event{Type: eventType, Stack: stack, Service: "report", Time: timestamppb.New(l.now.Add(after))}
		l.history.Note(false, e)
		return webhook.Wants(&api.Webhook{}, e)
	}
	require.False(t, isSent("job.failed", "shop", time.Minute))
	require.True(t, isSent("job.failed", "blog", time.Minute))
	require.True(t, isSent("job.failed", "shop", -time.Minute))
	require.True(t, isSent("job.failed", "shop", time.Hour))
	require.True(t, isSent("alert.raised", "shop", time.Minute))
}

func TestAnAcknowledgedCertificateSilencesNoOther(t *testing.T) {
	stored := func() []*api.Acknowledgement {
		return []*api.Acknowledgement{{
			Code: string(problem.CodeCertificateNotRenewed), SubjectKind: string(problem.KindRoute), Subject: "a.test",
		}}
	}
	require.True(t, problem.RepeatsAcknowledged(&api.Event{Type: "certificate.failed", Hostname: "a.test"}, stored))
	require.False(t, problem.RepeatsAcknowledged(&api.Event{Type: "certificate.failed", Hostname: "b.test"}, stored))
}
