package status_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate"
)

// reportSymptoms has the node report symptoms of the service, and returns the start of its only problem.
func reportSymptoms(t *testing.T, w *simulate.World, symptoms ...*api.Symptom) time.Time {
	v := w.State.View()
	facts := proto.CloneOf(v.Node("a").Facts)
	facts.Symptoms = symptoms
	for _, symptom := range symptoms {
		symptom.Service = "app/web"
		symptom.Version = v.Service("app/web").Version
	}
	require.NoError(t, w.NodeSet("a", &api.SetNode{Facts: facts}))
	v = w.State.View()
	problems := status.Service(v, v.Service("app/web"), w.Now).Problems
	require.Len(t, problems, 1)
	require.False(t, problems[0].Note)
	return problems[0].Since.AsTime()
}

func failingRequests(since, until time.Time) *api.Symptom {
	return &api.Symptom{
		Kind: api.SymptomRequestsFailing, Count: 20, Requests: 20,
		Since: timestamppb.New(since), LastFailureAt: timestamppb.New(until),
	}
}

func TestANoteOnlyCountsAsAnOutageSinceRequestsFail(t *testing.T) {
	for kind, isOutageByItself := range map[string]bool{
		api.SymptomOutOfMemory: false, api.SymptomOutOfPids: false, api.SymptomNotListening: false,
		api.SymptomPaused: true,
	} {
		w := running(t)
		noticed := w.Now
		require.NoError(t, w.Advance(2*time.Minute))
		cause := &api.Symptom{Kind: kind, Task: "app/web.1#1", Count: 1, Since: timestamppb.New(noticed)}
		want := w.Now
		if isOutageByItself {
			want = noticed
		}
		require.WithinDuration(t, want, reportSymptoms(t, w, cause, failingRequests(w.Now, w.Now)), 0, kind)
	}
}

// A node keeps a symptom with its start until requests succeed, even if the service has been down and come back.
func TestFailingRequestsAreNoOlderThanTheTasksThatServe(t *testing.T) {
	w := running(t)
	firstOutage := w.Now
	restart := func(task string) time.Time {
		w.SetReady(task, false)
		require.NoError(t, w.Advance(50*time.Second))
		w.SetReady(task, true)
		require.NoError(t, w.Advance(time.Minute))
		return w.State.View().Task(task).Status.ReadySince.AsTime()
	}
	ready := restart("app/web.1#1")
	require.WithinDuration(t, firstOutage, reportSymptoms(t, w, failingRequests(firstOutage, w.Now)), 0,
		"the other task has been failing all along")

	restart("app/web.2#1")
	require.WithinDuration(t, ready, reportSymptoms(t, w, failingRequests(firstOutage, w.Now)), 0)
}
