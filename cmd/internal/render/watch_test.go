package render

import (
	"context"
	"io"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/verdict"
)

func TestRolledBackListsOnlyWhatIsMissing(t *testing.T) {
	s := &api.StackStatus{Stack: "s", Release: 2, Outcome: api.OutcomeRolledBack, Reason: "web: it crashed",
		Services: []*api.ServiceStatus{
			{Name: "migrate", Mode: api.ModeJob, Want: 1, Failed: true},
			{Name: "nightly", Mode: api.ModeJob, Want: 1, Converged: true},
			{Name: "web", Mode: api.ModeReplicated, Want: 2, Ready: 1},
		}}
	require.Equal(t, "orch: release 2 of stack s was rolled back: web: it crashed\n"+
		"  migrate: 0 of 1 ready\n  web: 1 of 2 ready\n"+
		"The rollback has only just ended, so web may still recover: check with `orch status s`.",
		failureText(released(s), ""))
}

func TestProgressSaysWhatIsGoingOn(t *testing.T) {
	s := &api.StackStatus{Services: []*api.ServiceStatus{
		{Name: "a", Mode: api.ModeJob, State: api.ServiceRunning, Want: 1, Running: 1, Reason: "waiting for db"},
		{Name: "b", Mode: api.ModeJob, State: api.ServiceRunning, Want: 1, Running: 1},
		{Name: "c", Mode: api.ModeJob, State: api.ServiceWaiting, Want: 1, Ready: 1},
		{Name: "d", State: api.ServiceStarting, Want: 2, Ready: 2, Updated: 2},
		{Name: "e", State: api.OutcomeRolledBack, Want: 2, Ready: 2, Reason: "it crashed"},
	}}
	require.Equal(t, []string{"a: waiting for db", "b: running 0/1", "d: finishing 2/2", "e: rolled back 2/2"},
		new(progressLines).next(released(s), time.Time{}))
}

func TestASuccessShowsItsReason(t *testing.T) {
	s := &api.StackStatus{Converged: true, Outcome: api.OutcomeSucceeded, Reason: "job setup failed"}
	var out strings.Builder
	NewProgress(&out, "text").printConverged(released(s))
	require.Contains(t, out.String(), ".\nJob setup failed.\n")
	_, why := StackState(s)
	require.Equal(t, s.Reason, why)
}

func TestOpsHaveShortDurations(t *testing.T) {
	op := &api.Op{Kind: api.OpPause, Duration: durationpb.New(6 * time.Hour)}
	require.Equal(t, "pause 6h", OpText(op))
	op = &api.Op{Probe: &api.Probe{Window: durationpb.New(time.Minute)}, Reason: "9 requests in 1m0s"}
	require.Equal(t, "9 requests in 1m", OpResult(&api.Rollout{}, op))
}

func TestAFailureHasShortDurations(t *testing.T) {
	s := &api.StackStatus{Outcome: api.OutcomeRolledBack, Reason: `web: no signal "promote" within 6h0m0s`}
	_, why := StackState(s)
	require.Regexp(t, "within 6h$", why)
	require.Regexp(t, "within 6h$", failureText(released(s), ""))
}

func TestAWatchedRolloutEndsWithItsOutcome(t *testing.T) {
	var out strings.Builder
	s := &api.RolloutStatus{Rollout: &api.Rollout{Plain: true, Outcome: api.OutcomeRolledBack, Reason: "aborted"}}
	(&rolloutProgress{out: &out}).print(s)
	require.Regexp(t, "rolled_back: aborted\n$", out.String())
	require.NotContains(t, rolloutTitle(s), "strategy")
}

func TestAnOperatorsRollbackIsCalledThat(t *testing.T) {
	svc := &api.ServiceStatus{Name: "web", Want: 2, Ready: 2, Rollout: &api.Rollout{Plain: true}}
	s := &api.StackStatus{Release: 9, Services: []*api.ServiceStatus{svc}}
	for state, want := range map[string]string{
		api.ServiceUpdating:    "web: rolling back (0 of 2 replaced)",
		api.ServiceRollingBack: "web: undoing the rollback 2/2",
	} {
		svc.State = state
		require.Equal(t, []string{want}, new(progressLines).next(released(s), time.Time{}))
	}
	svc.State, svc.Reason, svc.Since = api.OutcomeRolledBack, "it broke", timestamppb.Now()
	s.Outcome, s.Reason = api.OutcomeFailed, "web could not be rolled back: it broke"
	require.Equal(t, "\n  release 9 failed: "+s.Reason+"\n  web: rollback undone, 2 of 2 ready",
		failureText(released(s), ""))
}

func TestARollbackIsAnnouncedBeforeItsResult(t *testing.T) {
	for phase, want := range map[string][]string{
		api.PhaseRollback: {"Rolling back release 4: why", "web: rolled back 0/1"},
		api.PhaseForward:  {"web: rolled back 0/1"}, // the release continues
	} {
		s, p := &api.StackStatus{Release: 4, Phase: api.PhaseForward}, &transcript{}
		s.Services = append(s.Services, web(api.OutcomeRolledBack, "", ""))
		require.Empty(t, p.next(released(s), p.now))
		s.Phase, s.Reason = phase, "why"
		require.Equal(t, want, p.next(released(s), p.now.Add(reasonInterval)))
	}
}

func TestAMessageAloneIsNotASource(t *testing.T) {
	var out strings.Builder
	PrintSource(&out, &api.Source{Message: "one"})
	require.Equal(t, "Message: \"one\"\n", out.String())
}

// waitingCluster reports a stack that never converges.
type waitingCluster struct {
	apiconnect.UnimplementedClusterServiceHandler
}

func (waitingCluster) WatchStack(
	ctx context.Context, _ *connect.Request[api.WatchStackRequest], to *connect.ServerStream[api.StackStatus],
) error {
	svc := &api.ServiceStatus{Name: "web", State: api.ServiceWaiting, Want: 1, Reason: "no node fits"}
	err := to.Send(&api.StackStatus{Stack: "s", Release: 1, Services: []*api.ServiceStatus{svc}})
	<-ctx.Done()
	return err
}

func TestATimeoutBeforeTheFirstStatusStillGivesReasons(t *testing.T) {
	_, handler := apiconnect.NewClusterServiceHandler(waitingCluster{})
	server := httptest.NewServer(handler)
	defer server.Close()
	client := apiconnect.NewClusterServiceClient(server.Client(), server.URL)
	timeout := Timeout{Duration: time.Nanosecond}
	err := WatchStack(t.Context(), client, "s", 1, verdict.Released, timeout, NewProgress(io.Discard, "text"))
	require.ErrorContains(t, err, "web: waiting, 0 of 1 ready: no node fits")
	require.ErrorIs(t, err, wait.ErrTimeout)
	require.ErrorAs(t, err, new(*cli.ExitError))
}

func TestOnlyTheDefaultTimeoutWaitsForStops(t *testing.T) {
	now := time.Now()
	stopping := released(&api.StackStatus{Services: []*api.ServiceStatus{{
		Name: "worker", State: api.ServiceUpdating, Want: 1, StoppingUntil: timestamppb.New(now.Add(time.Hour)),
	}}})
	cmd := &cobra.Command{}
	cmd.Flags().Duration("timeout", time.Minute, "")
	require.True(t, TimeoutOf(cmd, time.Minute).isPaused(stopping, now))
	require.False(t, TimeoutOf(cmd, time.Minute).isPaused(stopping, now.Add(time.Hour)), "the stop is overdue")
	require.NoError(t, cmd.Flags().Set("timeout", "1m"))
	require.False(t, TimeoutOf(cmd, time.Minute).isPaused(stopping, now))
}

func TestTasksThatAreStillFinishingAreNamed(t *testing.T) {
	svc, out := &api.ServiceStatus{Name: "web", Finishing: []string{"s/web.2#1"}}, &strings.Builder{}
	NewProgress(out, "text").printConverged(released(&api.StackStatus{Services: []*api.ServiceStatus{svc}}))
	require.Contains(t, out.String(), "web: still finishing requests: s/web.2#1")
}

func TestAFailedPinIsNotAboutTheRelease(t *testing.T) {
	pins := verdict.Pins{Services: map[string]*api.InspectServiceResponse{"web": {}}}
	svc := web(api.OutcomeRolledBack, "aborted", "it crashed")
	svc.Rollout = &api.Rollout{Release: 7, Outcome: api.OutcomeRolledBack}
	s := &api.StackStatus{Release: 7, Outcome: api.OutcomeRolledBack, Services: []*api.ServiceStatus{svc}}
	text := func() string { return failureText(pins.Reached(verdict.Standing{}, s, time.Time{}), "head:") }
	require.Equal(t, "head:\n  web: failing, 0 of 1 ready: it crashed", text())
	s.Removed = true
	require.Equal(t, "head: it was removed", text())
}
