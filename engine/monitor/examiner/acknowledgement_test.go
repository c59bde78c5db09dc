package examiner_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/clusterapi"
	"orch/engine/state"
)

func acknowledgeNetwork(t *testing.T, s *clusterapi.Server, d time.Duration) error {
	_, err := s.AcknowledgeProblem(t.Context(), connect.NewRequest(&api.AcknowledgeProblemRequest{
		Code: "network_failing", Subject: "e", Comment: "known", Duration: durationpb.New(d),
	}))
	return err
}

func TestAProblemThatEndsAndComesBackCountsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		e.after(0, func() {
			for i := range 20 { // so that it takes minutes until it is the turn of e
				require.NoError(t, e.world.NodeUp(&api.Node{Id: fmt.Sprint("a", i)}))
			}
			e.cutOff = "e"
		})
		_, from, _ := e.history.Since(0)
		require.NoError(t, acknowledgeNetwork(t, e.Server, 24*time.Hour))
		require.Empty(t, e.after(time.Hour, func() {})[from:])
		require.Empty(t, e.after(3*time.Minute, func() { e.cutOff = "" })[from:])
		require.Empty(t, e.View().Acknowledgements())
		require.Len(t, e.after(time.Hour, func() { e.cutOff = "e" })[from:], 1)
	})
}

func TestAnExpiryIsSentOnceAlthoughTheLogTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		require.Len(t, e.after(time.Hour, func() { e.cutOff = "e" }), 1)
		require.NoError(t, acknowledgeNetwork(t, e.Server, time.Minute))
		require.Len(t, e.after(time.Hour, func() { e.isFull = true }), 2)
		e.after(time.Minute, func() { e.isFull = false })
		require.Empty(t, e.View().Acknowledgements())
	})
}

func TestTheAcknowledgementOfAJobLastsUntilARunSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		pass := func(d time.Duration) {
			for range d / time.Minute {
				e.after(time.Minute, func() { require.NoError(t, e.world.Advance(time.Minute)) })
			}
		}
		e.after(0, func() {
			e.world.Now = time.Now()
			e.world.Break("report", "it broke", 5*time.Minute, -1)
			_, err := e.world.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{{
				Name: "report", Mode: api.ModeJob, Job: &api.JobPolicy{Schedule: "10 * * * *"},
				Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "report"},
			}}}, "run")
			require.NoError(t, err)
		})
		pass(time.Hour)
		_, err := e.AcknowledgeProblem(t.Context(), connect.NewRequest(&api.AcknowledgeProblemRequest{
			Code: "service_warning", Subject: "shop/report", Comment: "known",
		}))
		require.NoError(t, err)
		pass(2 * time.Hour)
		require.Len(t, e.View().Acknowledgements(), 1)
		e.after(0, func() { e.world.JobsEnd = true })
		pass(time.Hour)
		require.Empty(t, e.View().Acknowledgements())
	})
}

// outdated is the store of a cluster that knows no command set.
type outdated struct{ clusterapi.Store }

func (outdated) View() state.View { return state.New().View() }

func TestAcknowledgingNeedsUpgradedEngines(t *testing.T) {
	require.ErrorContains(t, acknowledgeNetwork(t, &clusterapi.Server{Store: outdated{}}, time.Hour), "orch upgrade")
}
