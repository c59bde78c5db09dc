package proxy

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// sleeping returns a tcp route to a service with autoscale, which is asleep unless it has a task.
func sleeping(port uint32, tasks ...*api.Target) *api.Route {
	r := route(port, "tcp", nil)
	r.Targets, r.Autoscaled = tasks, &api.Autoscaled{Service: r.Service, Asleep: len(tasks) == 0}
	return r
}

func (a *agent) awaitWake(t *testing.T) {
	t.Helper()
	select {
	case <-a.AwaitedChanged():
	case <-time.After(time.Minute):
		t.Fatal("the agent wasn't told")
	}
	require.Equal(t, []string{"s/web"}, a.Awaited())
}

var webLoad = &api.LoadQuery{Services: []string{"s/web"}}

// A held connection wakes its service, also through the next agent and after its process has retired.
func TestHeldConnectionsAreReported(t *testing.T) {
	dir, port := t.TempDir(), free(t)
	one := begin(t, dir)
	one.configure(t, sleeping(port))
	require.Empty(t, one.Awaited())
	held := connectTo(t, port)
	one.awaitWake(t)
	one.stop()

	two := begin(t, dir)
	two.awaitWake(t)
	two.configure(t, sleeping(port))
	two.change.Lock()
	err := two.start(two.running(), two.active())
	two.change.Unlock()
	require.NoError(t, err)
	require.Equal(t, []string{"s/web"}, two.Awaited())

	two.configure(t, sleeping(port, echoes(t)))
	require.NoError(t, held.says("awake"))
	eventually(t, "it still asks to wake", func() bool { return len(two.Awaited()) == 0 })
	eventually(t, "a process isn't counted", func() bool {
		require.NoError(t, connectTo(t, port).says("new")) // the retired one may accept for a moment longer
		loads, err := two.Load(t.Context(), webLoad)
		require.NoError(t, err)
		return len(loads) == 2 && loads[0].Proxy != loads[1].Proxy && loads[0].InFlight > 0 && loads[1].InFlight > 0
	})
}

func TestTheLoadOfAProcessThatHangsIsUnknown(t *testing.T) {
	a := begin(t, t.TempDir())
	loads, err := a.Load(t.Context(), webLoad)
	require.NoError(t, err, "a node without ports needs no process")
	require.Empty(t, loads)
	a.configure(t, sleeping(free(t)))
	hang(t, a.active().pid)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err = a.Load(ctx, webLoad)
	require.ErrorContains(t, err, "orch-proxy")
}
