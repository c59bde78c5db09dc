package examiner_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/clusterapi"
	"orch/engine/control/loop"
	"orch/engine/monitor/event"
	"orch/engine/monitor/examiner"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// engine is the leader of a simulated cluster with the nodes a to e, behind the real handlers of the API.
type engine struct {
	*clusterapi.Server
	history *event.Ring

	mu           sync.Mutex
	world        *simulate.World
	unfit        map[string]string
	cutOff       string // the node whose network checks fail
	isFull       bool   // the log takes no entry
	examinations int
}

func start(t *testing.T) *engine {
	e := &engine{world: simtest.New(), history: event.NewRing()}
	for _, id := range []string{"a", "b", "c", "d", "e"} {
		require.NoError(t, e.world.NodeUp(&api.Node{Id: id}))
	}
	e.world.Committed = func(v state.View, deltas []state.Delta) error {
		e.history.Add([]state.Change{{Index: v.Index(), Time: time.Now(), Deltas: deltas}})
		return nil
	}
	e.Server = &clusterapi.Server{Store: e, Nodes: e, Engines: engines{engine: e}}
	l := &examiner.Loop{
		Cluster: e, Store: e, History: e.events, Note: func(one *api.Event) { e.history.Note(false, one) },
		Logger: slog.New(slog.DiscardHandler),
	}
	driver := loop.Driver{Store: e, Barrier: func(context.Context) error { return nil }, Logger: l.Logger}
	go driver.Run(t.Context(), loop.Loop{Run: l.Run})
	return e
}

func (e *engine) events() []*api.Event {
	all, _, _ := e.history.Since(0)
	return all
}

// after makes a change, lets a time pass on the simulated clock, and returns all events as "type code node".
func (e *engine) after(d time.Duration, change func()) (all []string) {
	e.mu.Lock()
	change()
	e.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
	for _, one := range e.events() {
		all = append(all, one.Type+" "+one.Code+" "+one.Node)
	}
	return all
}

func (e *engine) View() state.View                            { return e.world.State.View() }
func (e *engine) Leader() (id, address string)                { return "a", "" }
func (e *engine) AwaitConnected(context.Context, string) bool { return true }

func (e *engine) Propose(_ context.Context, c *api.Command) (state.Result, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isFull {
		return state.Result{}, errors.New("no space left on device")
	}
	return e.world.Propose(c)
}

func (e *engine) Ask(_ context.Context, node string, _ *api.Ask) (*api.Answer, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return &api.Answer{Findings: []*api.Finding{{Node: node, What: api.CheckOverlay, Ok: node != e.cutOff}}}, nil
}

func (e *engine) ListStacks(
	ctx context.Context, r *connect.Request[api.ListStacksRequest],
) (*connect.Response[api.ListStacksResponse], error) {
	e.mu.Lock()
	e.examinations++
	e.mu.Unlock()
	return e.Server.ListStacks(ctx, r)
}

// engines implements clusterapi.Engines.
type engines struct{ engine *engine }

func (m engines) Engines() []*api.EngineStatus {
	return []*api.EngineStatus{{Name: "a", State: api.EngineLeader, Reason: m.Unfit()["a"]}}
}

func (m engines) Unfit() map[string]string {
	m.engine.mu.Lock()
	defer m.engine.mu.Unlock()
	return m.engine.unfit
}

func (engines) PrepareToLeave(string) error { return nil }
func (engines) Failed(error) bool           { return false }

func TestAnIdleClusterWritesNothingAndIsSeldomExamined(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		before := e.View().Index()
		require.Empty(t, e.after(time.Hour, func() {}))
		require.Equal(t, before, e.View().Index())
		require.InDelta(t, 120, e.examinations, 1)
	})
}

func TestNodesTakeTurnsAtCheckingTheirNetworks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		require.Equal(t, []string{"problem.raised network_failing e"}, e.after(time.Hour, func() { e.cutOff = "e" }))
		require.Equal(t, "problem.ended network_failing e", e.after(90*time.Second, func() { e.cutOff = "" })[1])
		require.Empty(t, e.View().Problems())
	})
}

func TestAProblemIsToldAlthoughTheLogTakesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		want := []string{"problem.raised engine_unfit a", "problem.ended engine_unfit a"}
		fill := func() { e.unfit, e.isFull = map[string]string{"a": "the disk is full"}, true }
		require.Equal(t, want[:1], e.after(time.Hour, fill))
		require.Contains(t, e.after(time.Hour, func() { e.unfit, e.isFull = nil, false }), want[1])
		require.Equal(t, []string{api.ProblemRaised, api.ProblemEnded}, sent(e.events(), ""))
	})
}

// The next leader can only end the problems that are in the log.
func TestAProblemIsStoredOnceTheLogTakesEntriesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := start(t)
		e.after(time.Hour, func() { e.cutOff, e.isFull = "e", true })
		e.after(time.Minute, func() { e.isFull = false })
		require.Len(t, e.View().Problems(), 1)
		require.Equal(t, []string{api.ProblemRaised}, sent(e.events(), ""))

		e.after(time.Hour, func() { e.cutOff, e.isFull = "", true })
		e.after(time.Minute, func() { e.isFull = false })
		require.Empty(t, e.View().Problems())
		require.Equal(t, []string{api.ProblemRaised, api.ProblemEnded}, sent(e.events(), ""))
	})
}
