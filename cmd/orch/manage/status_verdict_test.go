package manage

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
)

func TestStatusShowsTheVerdict(t *testing.T) {
	since := timestamppb.New(time.Now().Add(-5*time.Hour - time.Minute))
	ok := &api.HealthVerdict{State: api.HealthOK}
	down := &api.HealthVerdict{
		State: api.HealthDown, Since: since,
		Cause: &api.VerdictCause{Code: api.CauseNoNode, Service: "web", Text: "no node fits"},
	}
	blocked := &api.ChangeVerdict{State: api.ChangeBlocked, Since: since, Cause: down.Cause}
	paused := &api.ChangeVerdict{
		State: api.ChangeAwaitingOperator, Cause: &api.VerdictCause{Code: api.CausePaused, Text: "it broke"},
	}
	restored := &api.ChangeVerdict{
		State: api.ChangeFailedRestored, Since: since,
		Cause: &api.VerdictCause{Code: api.CauseRelease, Text: "it broke"},
	}
	for name, c := range map[string]struct {
		health     *api.HealthVerdict
		change     *api.ChangeVerdict
		outcome    string
		row, lines string
	}{
		"blocked": {ok, blocked, "", "converging|blocked: web: no node fits",
			"converging\nHealth: ok\nChange: blocked for 5h: web: no node fits"},
		"down and blocked": {down, blocked, "", "down|blocked: web: no node fits",
			"down\nHealth: down for 5h: web: no node fits\nChange: blocked for 5h: web: no node fits"},
		"paused": {ok, paused, api.OutcomePaused, "paused|it broke",
			"paused: it broke\nHealth: ok\nChange: waiting for an operator"},
		"down and paused": {down, paused, api.OutcomePaused, "down|web: no node fits; paused: it broke",
			"down\nHealth: down for 5h: web: no node fits\nChange: waiting for an operator: it broke"},
		"rolled back": {ok, restored, api.OutcomeRolledBack, "rolled back|it broke",
			"rolled back: it broke\nHealth: ok\nChange: failed and restored 5h ago"},
		"recovered": {ok, &api.ChangeVerdict{State: api.ChangeNone}, api.OutcomeFailed, "running|",
			"running\nHealth: ok\nChange: none"},
	} {
		s := &api.StackStatus{Stack: "shop", Release: 2, Health: c.health, Change: c.change, Outcome: c.outcome}
		if c.outcome != "" {
			s.Reason = "it broke"
		}
		state, why := stackWhy(s)
		require.Equal(t, c.row, state+"|"+why, name)

		var out strings.Builder
		printStackVerdict(&out, s)
		require.Equal(t, "Stack shop, release 2: "+c.lines+"\n", out.String(), name)
	}
}

func TestTheComposeHintOutlivesAnotherCause(t *testing.T) {
	s := &api.ServiceStatus{
		Reason: "web.1 is starting" + rollout.UnlikeCompose, UnlikeCompose: true,
		Health: &api.HealthVerdict{State: api.HealthDown, Cause: &api.VerdictCause{Text: "its check fails"}},
		Change: &api.ChangeVerdict{State: api.ChangeNone},
	}
	require.Equal(t, "its check fails"+rollout.UnlikeCompose, ownWhy(&api.StackStatus{}, s))

	var out strings.Builder
	printServiceState(&out, &api.Explanation{Status: s})
	require.Equal(t, 1, strings.Count(out.String(), "unlike Compose"))
}

func TestStatusSaysWhichRoutesAreClosed(t *testing.T) {
	ok := &api.HealthVerdict{State: api.HealthOK}
	none := &api.ChangeVerdict{State: api.ChangeNone}
	noReplicas := &api.HealthVerdict{State: api.HealthStopped, Cause: &api.VerdictCause{Code: api.CauseNoReplicas}}
	const maintenance = "shop.test is in maintenance"
	for want, web := range map[string]*api.ServiceStatus{
		"web has no replicas to serve http://shop.test": {Health: noReplicas, Urls: []string{"http://shop.test"}},

		maintenance: {Health: ok, Maintenance: maintenance, Warning: maintenance},
	} {
		web.Name = "web"
		web.Change = none
		worker := &api.ServiceStatus{Name: "worker", Health: noReplicas, Change: none}
		s := &api.StackStatus{Health: ok, Change: none, Services: []*api.ServiceStatus{web, worker}}
		state, why := stackWhy(s)
		require.Equal(t, "running|"+want, state+"|"+why)
		require.Equal(t, want, ownWhy(s, web))

		var out strings.Builder
		printStackVerdict(&out, s)
		require.Contains(t, out.String(), "Health: ok: "+want+"\n")

		out.Reset()
		printServiceState(&out, &api.Explanation{Status: web})
		require.Equal(t, 1, strings.Count(out.String(), want))
	}
}
