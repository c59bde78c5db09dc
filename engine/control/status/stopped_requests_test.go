package status_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

func TestRequestsThatHaveStopped(t *testing.T) {
	w := running(t)
	require.NoError(t, w.NodeUp(&api.Node{Id: "b"}))
	require.NoError(t, w.Advance(10*time.Minute))
	stopOn := func(node string, ago time.Duration) {
		facts := proto.CloneOf(w.State.View().Node(node).Facts)
		facts.Symptoms = []*api.Symptom{{
			Kind: api.SymptomRequestsStopped, Service: "app/web", Text: "from about 2 a second to none",
			Since: timestamppb.New(w.Now.Add(-ago)),
		}}
		require.NoError(t, w.NodeSet(node, &api.SetNode{Facts: facts}))
	}
	const dropped = "^note: requests through b dropped 2m ago, from about 2 a second to none; "

	stopOn("b", 2*time.Minute)
	require.Regexp(t, dropped+"the other nodes report no such drop => the cause is unknown.*`ip rule`", said(t, w))

	stopOn("a", time.Minute)
	require.Regexp(t, dropped+"they have also dropped through a, so all .* clients have finished", said(t, w))

	for _, availability := range []string{api.NodeDrain, api.NodeActive} {
		require.NoError(t, w.NodeSet("b", &api.SetNode{Availability: availability}))
		require.Regexp(t, "^note: requests through a dropped 1m ago, from about 2 a second to none =>", said(t, w))
	}

	require.NoError(t, w.NodeDown("a"))
	require.Empty(t, said(t, w))
}
