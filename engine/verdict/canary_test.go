package verdict_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/verdict"
)

// canary is a strategy that starts one new task, and then waits for a promotion.
type canary struct{}

func (canary) Next(q rollout.Question) (*api.Op, error) {
	if len(q.Journal) == 1 {
		return &api.Op{Kind: api.OpSurge, Group: "canary", Count: 1}, nil
	}
	return &api.Op{Kind: api.OpWaitSignal, Text: api.SignalPromote}, nil
}

const (
	oldTask    = "shop/web.1#1"
	canaryTask = "shop/web.3#1"
)

// withFailingRequests returns a site with a canary, in which the requests to the versions of some tasks fail.
func withFailingRequests(t *testing.T, tasks ...string) *site {
	s := newSite(t)
	s.deploy()
	rolling := s.Strategy
	s.Strategy = canary{}
	s.update()
	s.Strategy = rolling
	facts := proto.CloneOf(s.State.View().Node("a").Facts)
	for _, id := range tasks {
		facts.Symptoms = append(facts.Symptoms, &api.Symptom{
			Kind: api.SymptomRequestsFailing, Service: "shop/web", Version: s.State.View().Task(id).Version,
			Count: 21, Requests: 21, LastFailure: "status 500", LastFailureAt: timestamppb.New(s.Now),
		})
	}
	require.NoError(t, s.NodeSet("a", &api.SetNode{Facts: facts}))
	return s
}

func TestABadCanaryIsToBeAborted(t *testing.T) {
	stack := withFailingRequests(t, canaryTask).status()
	problem := stack.Services[1].Problems[0]
	require.Contains(t, problem.Text, "21 of the last 21 requests to the new version through a")
	require.Contains(t, problem.Advice, "`orch rollout abort shop/web`")
	require.Contains(t, stack.Change.Cause.Text, "orch rollout abort shop/web")
}

func TestAnAbortIsNoAdviceIfTheOldVersionFails(t *testing.T) {
	for want, tasks := range map[string][]string{
		"21 requests to the old version through a": {oldTask},
		"42 requests through a":                    {oldTask, canaryTask},
	} {
		stack := withFailingRequests(t, tasks...).status()
		problem := stack.Services[1].Problems[0]
		require.Contains(t, problem.Text, want)
		require.NotContains(t, problem.Advice+stack.Change.Cause.Text, "abort")
	}
}

func TestTheSymptomOfAnAbortedCanaryEndsBeforeItsTaskDoes(t *testing.T) {
	s := withFailingRequests(t, canaryTask)
	s.Disconnect("a") // so the canary is not reported as stopped
	s.then(s.Signal("shop/web", api.SignalAbort))
	require.True(t, s.State.View().Task(canaryTask).Status.Ready)
	require.Equal(t, "release 1 is serving and healthy", verdict.AftermathOf(s.status()).Serving)
}
