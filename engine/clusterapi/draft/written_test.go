package draft

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
)

// hangingNode is connected, and never answers.
type hangingNode struct{ queries int }

func (n *hangingNode) AwaitConnected(context.Context, string) bool { return true }

func (n *hangingNode) Ask(ctx context.Context, _ string, _ *api.Ask) (*api.Answer, error) {
	n.queries++
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestADraftWaitsOnlyOnceForAHangingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simtest.New()
		require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
		stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
			Name: "web", Mode: api.ModeReplicated, Replicas: 1,
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "web"},
		}}}
		_, err := w.Apply(stack, "run")
		require.NoError(t, err)
		require.NoError(t, w.Settle())

		node := &hangingNode{}
		b := &Builder{View: w.State.View, Nodes: node}
		d := &Draft{Release: &api.Release{Spec: stack}}
		require.ErrorIs(t, b.checkUnwritten(t.Context(), d, "web", "/one", nil), context.DeadlineExceeded)
		require.EqualError(t, b.checkUnwritten(t.Context(), d, "web", "/two", nil), `node "a" doesn't answer`)
		require.Equal(t, 1, node.queries)
	})
}
