package render

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/verdict"
)

func released(s *api.StackStatus) verdict.Standing {
	return verdict.Released(verdict.Standing{}, s, time.Time{})
}

// An older engine sends no verdict, and gives both releases the phase of the queued one.
func TestOnlyTheQueuedReleaseSaysSo(t *testing.T) {
	svc := &api.ServiceStatus{Name: "web", Release: 1, Rollout: &api.Rollout{Release: 2}}
	s, p := &api.StackStatus{Release: 2, Phase: api.PhaseQueued, Services: []*api.ServiceStatus{svc}}, &transcript{}
	require.Empty(t, headings(released(s)))
	s.Release = 4
	require.Contains(t, p.next(released(s), p.now), "Release 4 is queued behind release 2, which has to end first.")
	require.Empty(t, p.next(released(s), p.now))
	s.Phase = api.PhaseForward
	require.Equal(t, []string{"Release 4 has begun."}, p.next(released(s), p.now))
}

func TestABlockedReleaseSaysSoOnce(t *testing.T) {
	cause := &api.VerdictCause{Service: "web", Text: "no node fits"}
	for reason, want := range map[string]string{
		"waiting for web.1":               "Release 2 is blocked at web: no node fits",
		"waiting for web.1: no node fits": "Release 2 is blocked at web.",
	} {
		s, p := released(&api.StackStatus{
			Release: 2, Services: []*api.ServiceStatus{web(api.ServiceUpdating, reason, "")},
			Health: &api.HealthVerdict{}, Change: &api.ChangeVerdict{State: api.ChangeBlocked, Cause: cause},
		}), &transcript{}
		require.Len(t, p.next(s, p.now), 1)
		require.Equal(t, []string{want}, p.next(s, p.now.Add(reasonInterval)))
		require.Empty(t, p.next(s, p.now.Add(time.Hour)))
		require.Equal(t, []string{"Release 2 is blocked at web: no node fits"}, headings(s))
	}
}

func TestAServiceMayRecoverAfterARollback(t *testing.T) {
	for cause, want := range map[string]string{
		api.CauseTaskUnready: "not healthy.\nThe rollback has only just ended, so web may still recover",
		api.CauseNodeDown:    "not healthy.$",
	} {
		svc := web(api.OutcomeRolledBack, "", "")
		svc.Health = &api.HealthVerdict{State: api.HealthDown, Cause: &api.VerdictCause{Code: cause}}
		svc.Change = &api.ChangeVerdict{State: api.ChangeFailedRestored}
		s := &api.StackStatus{Outcome: api.OutcomeRolledBack, StableRelease: 1, Services: []*api.ServiceStatus{svc}}
		require.Regexp(t, want, failureText(released(s), ""))
	}
}

func TestTasksThatCannotMoveAreBlockedInEveryView(t *testing.T) {
	web := &api.ServiceStatus{
		Name: "web", State: api.ServiceStarting, Want: 2, Ready: 2, Updated: 2, Reason: "no node fits",
		Health: &api.HealthVerdict{State: api.HealthOK},
		Change: &api.ChangeVerdict{State: api.ChangeBlocked, Cause: &api.VerdictCause{Text: "no node fits"}},
	}
	s := &api.StackStatus{Services: []*api.ServiceStatus{web}}
	require.Equal(t, "web: blocked 2/2: no node fits", statusLineOf(released(s).Services[0]).text)
	require.Equal(t, "blocked", verdict.ServiceState(s, web))
	require.Equal(t, "no node fits", ServiceWhy(s, web))
}

// No release waits for a scheduled run, so its job has converged whatever the run's task is doing.
func TestAScheduledRunSaysWhatItWaitsFor(t *testing.T) {
	for reason, want := range map[string]string{
		"":               "report: running 0/1",
		"being prepared": "report: waiting 0/1: being prepared",
	} {
		job := &api.ServiceStatus{
			Name: "report", Mode: api.ModeJob, State: api.ServiceRunning, Want: 1, Running: 1, Converged: true,
			Reason: reason,
		}
		s := &api.StackStatus{Services: []*api.ServiceStatus{job}}
		require.Equal(t, want, statusLineOf(released(s).Services[0]).text)
	}
}
