package web

import (
	"context"
	"errors"
	"net/url"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// problemsOf follows a view of a cluster, and returns the problems that are sent.
func problemsOf(t *testing.T, s *session, show content) <-chan string {
	problems := make(chan string, 100)
	go s.follow(t.Context(), show, &url.URL{}, make(chan struct{}), func(name string, data any) bool {
		if name == "problem" {
			problems <- data.(string)
		}
		return true
	})
	return problems
}

func TestLiveWaitsForTheFirstAnswer(t *testing.T) {
	c := newFake(1)
	c.down = errors.New("no engine answers")
	logins, key := SingleUseLogins(c)
	b := visit(t, listen(t, logins))
	b.get("/login?key=" + key)
	next := b.events("/")
	require.Contains(t, next(), "no engine answers")
	c.mu.Lock()
	c.down = nil
	c.mu.Unlock()
	require.Equal(t, `problem ""`, next())
	require.Contains(t, next(), `"id":"main"`)
}

func TestAPanicBecomesAProblem(t *testing.T) {
	s := newSession(t.Context(), newFake(1))
	s.watcher.refresh(t.Context())
	problems := problemsOf(t, s, func(context.Context, *clusterState) (*tree.Element, error) { panic("oops") })
	require.Contains(t, <-problems, "bug in orch")

	var p polled[int]
	_, err := p.get(t.Context(), time.Hour, time.Hour, func(context.Context) (*int, error) { panic("oops") })
	require.ErrorIs(t, err, errPanic)
}

func TestTheWarningDoesNotWaitForTheView(t *testing.T) {
	c := newFake(1)
	s := newSession(t.Context(), c)
	s.watcher.refresh(t.Context())
	hasDeadline := make(chan bool, 1)
	problems := problemsOf(t, s, func(ctx context.Context, _ *clusterState) (*tree.Element, error) {
		_, ok := ctx.Deadline()
		hasDeadline <- ok
		<-t.Context().Done()
		return nil, ctx.Err()
	})
	require.True(t, <-hasDeadline)
	c.down = errors.New("no engine answers")
	s.watcher.refresh(t.Context())
	require.Contains(t, <-problems, "no engine answers")
}

func TestBackgroundRequestsOutliveTheirFrame(t *testing.T) {
	var p polled[int]
	ended, result := make(chan struct{}), make(chan error)
	show := content(func(ctx context.Context, _ *clusterState) (*tree.Element, error) {
		_, err := p.get(ctx, time.Hour, 0, func(ctx context.Context) (*int, error) {
			<-ended
			result <- ctx.Err()
			return new(int), nil
		})
		return nil, err
	})
	_, err := show.frame(t.Context(), &clusterState{})
	require.NoError(t, err)
	close(ended)
	require.NoError(t, <-result)
}

type leaderlessCluster struct{ *cluster }

func (c leaderlessCluster) Info(
	context.Context, *connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	return respond(c.cluster, &api.InfoResponse{Role: c.role, Reason: evil})
}

func TestEveryPageWarnsWithoutALeader(t *testing.T) {
	logins, key := SingleUseLogins(leaderlessCluster{newFake(1)})
	b := visit(t, listen(t, logins))
	b.get("/login?key=" + key)
	_, text := b.get("/nodes")
	require.Contains(t, text, `role="status">The cluster has no leader`)
	require.NotContains(t, text, "<script>a")
	require.Contains(t, b.events("/nodes")(), `problem "The cluster has no leader`)
}
