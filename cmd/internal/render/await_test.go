package render

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// cleaningCluster gives some responses in turn, each for 10 seconds, and then keeps giving the last.
type cleaningCluster struct {
	clients.Cluster
	start     time.Time
	responses []cleanupStatus
}

func (c cleaningCluster) GetNodeCleanup(
	context.Context, *connect.Request[api.GetNodeCleanupRequest],
) (*connect.Response[api.GetNodeCleanupResponse], error) {
	s := c.responses[min(int(time.Since(c.start)/(10*time.Second)), len(c.responses)-1)]
	return connect.NewResponse(&api.GetNodeCleanupResponse{Cleanup: s.left}), s.err
}

func TestWaitingForACleanup(t *testing.T) {
	tasks := cleanupStatus{left: &api.NodeCleanup{Tasks: []string{"shop/web.1#1"}}}
	networks := cleanupStatus{left: &api.NodeCleanup{Networks: true}}
	silent := cleanupStatus{err: connect.NewError(connect.CodeUnavailable, errors.New("not connected"))}
	down := cleanupStatus{err: connect.NewError(connect.CodeFailedPrecondition, errors.New("node n1 is down"))}
	old := cleanupStatus{err: connect.NewError(connect.CodeUnimplemented, nil)}
	for name, c := range map[string]struct {
		responses []cleanupStatus
		want      string
	}{
		"clean": {[]cleanupStatus{{}}, `^<nil>`},
		"slow":  {[]cleanupStatus{tasks, networks, {}}, `^.*removing 1 task\n.*unused networks\n<nil>`},
		"stuck": {[]cleanupStatus{networks}, `\n.*not finished cleaning up in time: it is removing unused networks`},
		"dies":  {[]cleanupStatus{silent, down}, `not connected\nWarning: .*may remain.*is down\n<nil>`},
		"0.2.0": {[]cleanupStatus{old}, `^Warning: .*can't report.*\n<nil>`},
	} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			client := cleaningCluster{start: time.Now(), responses: c.responses}
			fmt.Fprint(&out, AwaitCleanup(t.Context(), client, &api.Node{Name: "n1"}, 0, &out))
			require.Regexp(t, c.want, out.String(), name)
		})
	}
}

func TestOnlyServicesThatAreStartingAreWaitedFor(t *testing.T) {
	degraded := func(name, cause string) *api.ServiceStatus {
		why := &api.VerdictCause{Code: cause, Text: cause}
		return &api.ServiceStatus{Name: name, Health: &api.HealthVerdict{State: api.HealthDegraded, Cause: why}}
	}
	stacks := []*api.StackStatus{{Stack: "s", Services: []*api.ServiceStatus{
		degraded("a", api.CauseStarting), degraded("b", api.CauseNoNode), degraded("other", api.CauseStarting),
	}}}
	want := &serviceHealth{
		starting: []string{"s/a is degraded: starting"}, faulty: []string{"s/b is degraded: no_node"},
	}
	require.Equal(t, want, healthOfServices(stacks, []string{"s/a", "s/b"}))
}
