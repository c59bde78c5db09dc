package tagloop

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/control/loop/looptest"
	"orch/engine/security/registry"
	"orch/engine/security/seal"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

var digest = "sha256:" + strings.Repeat("a", 64)

// leader runs the loop for the stack shop, which runs on n1 and may run on n2, but neither on n3 nor on an old agent.
type leader struct {
	*Loop
	store *looptest.Store

	mu     sync.Mutex
	answer func(node string, q *api.TagQuery) (*api.TagAnswer, error)
	asked  []string // the nodes that were asked for a HEAD
}

func lead(t *testing.T) *leader {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "n1"}))
	_, err := w.Apply(&api.StackSpec{Name: "shop", Services: []*api.ServiceSpec{{
		Name: "web", Mode: api.ModeReplicated, Replicas: 1,
		Placement: &api.Placement{Constraints: []string{"node.hostname != n3"}},
		Task:      &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "registry.test/app:1@" + digest},
	}}}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Hour))
	old := &api.NodeFacts{CommandSet: state.KeepsTags - 1, Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeDocker}}}
	for _, n := range []*api.Node{{Id: "n0", Facts: old}, {Id: "n2"}, {Id: "n3"}} {
		require.NoError(t, w.NodeUp(n))
	}
	l := &leader{store: looptest.New(w.State)}
	l.Loop = &Loop{Store: l.store, Ask: l.ask, Key: seal.NewKey(), Logger: slog.New(slog.DiscardHandler)}
	go l.store.Lead(t.Context(), l.Run)
	return l
}

func (l *leader) ask(_ context.Context, node string, query *api.Ask) (*api.Answer, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if query.GetTag().Kind == api.TagCreated {
		return &api.Answer{Tag: &api.TagAnswer{Absent: true}}, nil
	}
	l.asked = append(l.asked, node)
	a, err := l.answer(node, query.GetTag())
	return &api.Answer{Tag: a}, err
}

// pass lets time pass while nodes answer in some way. It returns the nodes that were asked, and the standing.
func (l *leader) pass(
	d time.Duration, answer func(string, *api.TagQuery) (*api.TagAnswer, error),
) (asked []string, s *api.ImageStanding) {
	l.mu.Lock()
	l.answer = answer
	l.asked = nil
	l.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
	return l.asked, l.Standings(l.store.View(), "shop")[0]
}

func TestNodesAreAskedInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lead(t)
		index := l.store.View().Index()
		asked, s := l.pass(90*time.Second, func(string, *api.TagQuery) (*api.TagAnswer, error) {
			return nil, errors.New("it is not connected")
		})
		require.Equal(t, []string{"n1", "n2"}, asked)
		require.Equal(t, api.ImageUnchecked, s.State)

		asked, s = l.pass(time.Minute, func(node string, _ *api.TagQuery) (*api.TagAnswer, error) {
			if node == "n1" {
				return &api.TagAnswer{Problem: "no route"}, nil
			}
			return &api.TagAnswer{Digest: digest}, nil
		})
		require.Equal(t, []string{"n1", "n2"}, asked)
		require.Equal(t, api.ImageCurrent, s.State)
		require.Equal(t, index, l.store.View().Index(), "nothing was written")

		asked, s = l.pass(6*time.Hour, func(string, *api.TagQuery) (*api.TagAnswer, error) {
			return &api.TagAnswer{Problem: "429", RetryAfter: durationpb.New(time.Hour)}, nil
		})
		require.Equal(t, []string{"n1"}, asked)
		require.Equal(t, "the last check failed: node n1: 429", s.Reason)
	})
}

func TestANewLoginIsTriedSoon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lead(t)
		private := func(_ string, q *api.TagQuery) (*api.TagAnswer, error) {
			if q.Credential.GetPassword() != "secret" {
				return &api.TagAnswer{Problem: "401"}, nil
			}
			return &api.TagAnswer{Digest: digest}, nil
		}
		_, s := l.pass(time.Hour, private)
		require.NotNil(t, s.FailingSince)

		credential := &api.RegistryCredential{Username: "u", Password: "secret"}
		login, err := registry.Seal(l.Key, "registry.test", "", credential)
		require.NoError(t, err)
		put := &api.Command{Kind: &api.Command_PutRegistryLogin{PutRegistryLogin: login}}
		_, err = l.store.Propose(t.Context(), put)
		require.NoError(t, err)
		_, s = l.pass(2*time.Minute, private)
		require.Equal(t, api.ImageCurrent, s.State)
		require.Empty(t, l.store.View().Tags())
	})
}
