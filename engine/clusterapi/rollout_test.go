package clusterapi_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/simulate"
)

// strategyFunc is a strategy that is a function.
type strategyFunc func(rollout.Question) (*api.Op, error)

func (f strategyFunc) Next(q rollout.Question) (*api.Op, error) { return f(q) }

// canary replaces the first slot, gives it a tenth of the traffic, and replaces the others after a signal.
func canary(q rollout.Question) (*api.Op, error) {
	if last := q.Journal[len(q.Journal)-1]; !last.Ok {
		return &api.Op{Kind: api.OpFail, Policy: api.OnFailureRollback, Reason: last.Reason}, nil
	}
	slots := q.Journal[0].Slots
	return []*api.Op{
		{Kind: api.OpReplace, Slots: slots[:1], Order: api.OrderStartFirst},
		{Kind: api.OpWaitHealthy, Slots: slots[:1], Duration: durationpb.New(time.Minute)},
		{Kind: api.OpTraffic, Count: 10},
		{Kind: api.OpWaitSignal, Text: "promote"},
		{Kind: api.OpCheck, Probe: &api.Probe{}},
		{Kind: api.OpReplace, Slots: slots[1:], Order: api.OrderStartFirst},
		{Kind: api.OpWaitHealthy, Slots: slots[1:]},
		{Kind: api.OpSucceed},
	}[len(q.Journal)-1], nil
}

// afterFirstWait has the kinds of canary's ops after its first wait for health.
var afterFirstWait = []string{"traffic", "wait_signal", "check", "replace", "wait_healthy", "succeed"}

// rolloutDesk has a service with three replicas, whose rollout has just started.
type rolloutDesk struct{ *desk }

func newRolloutDesk(t *testing.T, strategy strategyFunc) rolloutDesk {
	d := rolloutDesk{newDesk(t)}
	d.world.Now = time.Now().Add(-time.Hour) // handlers read the real clock
	d.world.Strategy, d.world.Prober, d.Strategy = strategy, simulate.PassingProber{}, strategy
	for i, image := range []string{"web:1", "web:2"} {
		require.NoError(t, d.world.Advance(time.Duration(i)*time.Hour))
		web := container("web")
		web.Replicas, web.Task.Image, web.Update = 3, image, &api.RolloutPolicy{}
		_, err := d.world.Apply(stackOf("s", web), "run")
		require.NoError(t, errors.Join(err, d.world.Settle()))
	}
	return d
}

// preview returns the preview with the kinds of its ops, and checks that it has changed nothing.
func (d rolloutDesk) preview(ctx context.Context) (out *api.PreviewRolloutResponse, kinds []string) {
	d.Helper()
	before := d.View().Index()
	r, err := d.PreviewRollout(ctx, connect.NewRequest(&api.PreviewRolloutRequest{Service: "s/web"}))
	require.NoError(d, err)
	require.Equal(d, before, d.View().Index())
	for _, op := range r.Msg.Ops {
		kinds = append(kinds, op.Kind)
	}
	return r.Msg, kinds
}

func (d rolloutDesk) signal(name string) {
	d.Helper()
	require.NoError(d, errors.Join(d.world.Signal("s/web", name), d.world.Settle()))
}

func (d rolloutDesk) status() *api.RolloutStatus {
	return status.Rollout(d.View(), d.View().Service("s/web"), d.world.Now)
}

func TestThePreviewContinuesTheJournal(t *testing.T) {
	d := newRolloutDesk(t, canary)
	got, kinds := d.preview(t.Context())
	require.Equal(t, afterFirstWait, kinds)
	require.Equal(t, api.OutcomeSucceeded, got.Outcome)
	require.Equal(t, d.status().Rollout.Id, got.Rollout)
	for i, op := range got.Ops {
		require.EqualValues(t, len(d.status().Rollout.Journal)+i, op.Seq)
		require.Empty(t, op.By+op.Reason)
		require.Empty(t, op.Samples)
		require.Nil(t, op.BegunAt)
	}

	require.NoError(t, d.world.Advance(time.Minute))
	_, kinds = d.preview(t.Context())
	require.Equal(t, afterFirstWait[2:], kinds)

	d.signal("promote")
	got, kinds = d.preview(t.Context())
	require.Empty(t, kinds)
	require.Equal(t, api.OutcomeSucceeded, got.Outcome)
}

func TestThePreviewAssumesThatAPendingHealthCheckPasses(t *testing.T) {
	d := newRolloutDesk(t, canary)
	require.True(t, d.world.SetReady("s/web.1#2", false))
	require.NoError(t, d.world.Settle())
	_, kinds := d.preview(t.Context())
	require.Equal(t, afterFirstWait, kinds)
}

func TestThePreviewResumesAPausedRollout(t *testing.T) {
	d := newRolloutDesk(t, canary)
	d.signal(api.SignalPause)
	got, kinds := d.preview(t.Context())
	require.Equal(t, afterFirstWait, kinds)
	require.False(t, got.Restarts)
}

func TestThePreviewOfARollback(t *testing.T) {
	d := newRolloutDesk(t, canary)
	require.NoError(t, d.world.Advance(time.Minute)) // the old task is gone
	d.world.Hold("s/web.1#3", api.TaskState_TASK_STATE_RUNNING)
	d.signal(api.SignalAbort)
	got, kinds := d.preview(t.Context())
	require.Equal(t, []string{"succeed"}, kinds)
	require.Equal(t, api.OutcomeRolledBack, got.Outcome)
}

func TestThePreviewOfABrokenStrategyRestartsAndShowsItsError(t *testing.T) {
	d := newRolloutDesk(t, func(rollout.Question) (*api.Op, error) { return nil, errors.New("division by zero") })
	got, kinds := d.preview(t.Context())
	require.Equal(t, []string{"begin"}, kinds)
	require.True(t, got.Restarts)
	require.Equal(t, api.OutcomeNeedsOperator, got.Outcome)
	require.Contains(t, got.Reason, "division by zero")
}

func TestThePreviewSaysWhyItIsIncomplete(t *testing.T) {
	d := newRolloutDesk(t, func(rollout.Question) (*api.Op, error) {
		return &api.Op{Kind: api.OpPause, Duration: durationpb.New(time.Second)}, nil
	})
	got, err := simulate.Coming(t.Context(), d.View(), d.View().Service("s/web"), d.Strategy, d.world.Now)
	require.NoError(t, err)
	require.Len(t, got.Ops, 200)
	require.Equal(t, "only the next 200 steps are shown", got.Outcome+got.Reason)

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	got, _ = d.preview(ended)
	require.Equal(t, "the simulation of further steps takes too long", got.Outcome+got.Reason)

	require.NoError(t, d.world.SetStack("s", api.StackStop))
	got, _ = d.preview(t.Context())
	require.Equal(t, "the stack is stopped", got.Outcome+got.Reason)
}

func TestThePreviewOfAMissingService(t *testing.T) {
	err := calling(newDesk(t).PreviewRollout, &api.PreviewRolloutRequest{Service: "s/web"})(t.Context())
	require.Equal(t, connect.CodeNotFound, connect.CodeOf(err))
}

func TestTheTrafficSplitOfARollout(t *testing.T) {
	d := newRolloutDesk(t, canary)
	wantSplit := func(want *api.TrafficSplit) {
		t.Helper()
		got := d.status().Traffic
		require.True(t, proto.Equal(want, got), "got %v, want %v", got, want)
	}
	wantSplit(&api.TrafficSplit{OldPercent: 75, NewPercent: 25, OldTasks: 3, NewTasks: 1})

	require.NoError(t, d.world.Advance(time.Minute))
	wantSplit(&api.TrafficSplit{Steered: true, OldPercent: 90, NewPercent: 10, OldTasks: 2, NewTasks: 1})

	require.True(t, d.world.SetReady("s/web.1#2", false))
	require.NoError(t, d.world.Settle())
	wantSplit(&api.TrafficSplit{Steered: true, OldPercent: 100, OldTasks: 2})

	require.True(t, d.world.SetReady("s/web.1#2", true))
	d.signal("promote")
	wantSplit(&api.TrafficSplit{NewPercent: 100, NewTasks: 3})
	r := d.status().Rollout
	require.Equal(t, []string{"web:1", "web:2"}, []string{r.From.Task.Image, r.To.Task.Image})
}
