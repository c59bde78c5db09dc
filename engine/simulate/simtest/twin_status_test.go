package simtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/scale"
	"orch/engine/control/status"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/verdict"
)

// A replica counts as ready exactly once, whether its own task serves, its twin, or both.
func TestStatusCountsATwinThatStandsIn(t *testing.T) {
	r := newSurgeTrial(t, simulate.New(), "blue_green", "up:shared", 1)
	r.deploy("v1")
	r.deploy("v2")
	servedAlone := false
	r.Committed = func(v state.View, deltas []state.Delta) error {
		if state.StandingOf(v.Slot("app/web.1"), v.TasksIn("app/web.1"), v.Node).Serving == state.NotServing {
			servedAlone = true
		}
		st := verdict.NewJudge(v, r.Now).Stack(stack)
		require.EqualValues(t, 1, st.Services[0].Ready)
		require.Empty(t, outageOf(st, st.Services[0], r.Now))
		return r.committed(v, deltas)
	}
	r.run(time.Second, 0)
	r.check(r.Signal("app/web", "promote"))
	r.finish(t, api.OutcomeSucceeded, "v2")
	require.True(t, servedAlone, "the twin never had to stand in")
}

func TestAutoscaleCountsATwinThatStandsIn(t *testing.T) {
	r := newSurgeTrial(t, simulate.New(), "blue_green", "up:shared", 1)
	r.deploy("v1")
	r.deploy("v2")
	r.Committed = func(v state.View, deltas []state.Delta) error {
		require.EqualValues(t, 1, scale.SituationOf(v, v.Service("app/web"), r.Now).Ready)
		return r.committed(v, deltas)
	}
	r.check(r.Signal("app/web", "promote"))
	r.finish(t, api.OutcomeSucceeded, "v2")
}

func TestAPlayCountsATwinThatStandsIn(t *testing.T) {
	r := newSurgeTrial(t, simulate.New(), "blue_green", "up:shared", 1)
	withImage := func(image string) simulate.Source {
		r.web.Task.Image = image
		return simulate.Source{Spec: proto.CloneOf(r.playbook)}
	}
	play := &simulate.Play{
		Before: withImage("v1"), After: withImage("v2"), Strategy: r.Strategy, Nodes: []*api.Node{{Id: "a"}},
		SendsAllSignals: true,
	}
	steady, err := play.Steady(t.Context())
	require.NoError(t, err)
	played, err := play.Run(t.Context(), steady)
	require.NoError(t, err)
	require.Equal(t, api.OutcomeSucceeded, played.Outcome, played.Reason)
	require.Zero(t, played.Services["web"].Unavailable)
}

// If the old version fails before a promotion, the surge gets all requests. That is no outage, but needs a warning.
func TestStatusCountsASurgeThatServesAlone(t *testing.T) {
	for _, mount := range []string{"up:shared", "/etc/app:ro"} { // a twin, and a surge slot with a new number
		r := newSurgeTrial(t, simulate.New(), "blue_green", mount, 1)
		r.deploy("v1")
		r.deploy("v2")
		require.True(t, r.SetReady("app/web.1#1", false))
		r.run(0, 0)

		st := status.Stack(r.State.View(), stack, r.Now)
		require.EqualValues(t, 1, st.Services[0].Ready)
		require.Contains(t, st.Services[0].Warning, "get all requests")

		alerted := proto.CloneOf(r.State.View().Service("app/web"))
		alerted.Alerts = []*api.Alert{{Name: "errors"}}
		require.Regexp(t, "alert errors.*get all requests", status.Service(r.State.View(), alerted, r.Now).Warning)
	}
}
