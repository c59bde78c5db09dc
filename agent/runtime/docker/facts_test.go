package docker

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/client"
	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// pipes is a listener for connections in memory.
type pipes chan net.Conn

func (p pipes) Close() error   { close(p); return nil }
func (p pipes) Addr() net.Addr { return &net.UnixAddr{} }

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

// bubbleDaemon returns a runtime, for use within synctest, whose daemon has a handler.
func bubbleDaemon(t *testing.T, handle http.HandlerFunc) *Runtime {
	listener, server := make(pipes), &http.Server{Handler: handle}
	go func() { _ = server.Serve(listener) }()
	r := &Runtime{log: discard}
	c, err := newClient(&r.work, client.WithHost("tcp://docker:2375"),
		client.WithDialContext(func(context.Context, string, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			listener <- theirs
			return ours, nil
		}))
	require.NoError(t, err)
	r.client.Store(&c)
	t.Cleanup(func() { server.Close() })
	return r
}

var discard = slog.New(slog.DiscardHandler)

// delayed returns a daemon whose calls take as long as delays says, by the last part of their paths.
func delayed(t *testing.T, delays *sync.Map) *Runtime {
	return bubbleDaemon(t, func(w http.ResponseWriter, q *http.Request) {
		call := path.Base(q.URL.Path)
		if d, ok := delays.Load(call); ok {
			wake.Sleep(q.Context(), d.(time.Duration))
		}
		fmt.Fprint(w, cmp.Or(map[string]string{
			"version": dockerVersion, "json": "[]", "networks": `[{"Name": "theirs"}]`,
		}[call], "{}"))
	})
}

func TestSlowDaemonIsNotDown(t *testing.T) {
	start := func(r *Runtime) { _ = r.docker().ContainerStart(context.Background(), "a", container.StartOptions{}) }
	exec := func(r *Runtime) {
		_, _ = r.docker().ContainerExecCreate(context.Background(), "a", container.ExecOptions{})
	}
	for name, c := range map[string]struct {
		call      string
		delay     time.Duration
		meanwhile func(*Runtime)
		isDown    []bool // in successive facts
	}{
		"a slow version":          {"version", 7 * time.Second, nil, []bool{false, false}},
		"a list that times out":   {"networks", time.Hour, nil, []bool{false, false}},
		"pings that are all slow": {"_ping", 7 * time.Second, nil, []bool{true, false, false}},
		"no ping, but starts":     {"_ping", time.Hour, start, []bool{false, false}},
		"no version, but starts":  {"version", time.Hour, start, []bool{false, false}},
		"a daemon that hangs":     {"_ping", time.Hour, nil, []bool{true, true, true}},
		"a containerd that hangs": {"version", time.Hour, exec, []bool{true, true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var delays sync.Map
				r := delayed(t, &delays)
				facts := func() *api.RuntimeFacts {
					ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
					defer cancel()
					return r.Facts(ctx)
				}
				require.Equal(t, []string{"theirs"}, facts().Networks)
				delays.Store(c.call, c.delay)
				for i, isDown := range c.isDown {
					if c.meanwhile != nil {
						time.AfterFunc(time.Second, func() { c.meanwhile(r) })
					}
					f := facts()
					require.Equal(t, isDown, f.Error != "", "%d: %s", i, f.Error)
					require.Equal(t, isDown, f.Networks == nil, i)
				}
			})
		})
	}
}

func TestTasksShareOneQueryForTraits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queries atomic.Int32
		r := bubbleDaemon(t, func(w http.ResponseWriter, q *http.Request) {
			if path.Base(q.URL.Path) == "info" {
				queries.Add(1)
				wake.Sleep(q.Context(), 7*time.Second)
			}
			fmt.Fprint(w, "{}")
		})
		var tasks sync.WaitGroup
		for range 10 {
			tasks.Go(func() { _, _ = r.traits(t.Context(), time.Minute) })
		}
		tasks.Wait()
		require.EqualValues(t, 1, queries.Load())
	})
}

// Docker completes a creation whose caller has gone. The next one then finds the subnet or the name taken; the errors
// are from libnetwork/ipamapi/contract.go and libnetwork/error.go of moby/moby.
func TestNetworkThatIsStillBeingCreated(t *testing.T) {
	for message, status := range map[string]int{
		"Pool overlaps with other one on this address space": http.StatusForbidden,
		"network with name orch_shop_default already exists": http.StatusConflict,
	} {
		synctest.Test(t, func(t *testing.T) {
			creations := 0
			r := bubbleDaemon(t, func(w http.ResponseWriter, q *http.Request) {
				if w.Header().Set("Content-Type", "application/json"); q.Method == http.MethodGet {
					fmt.Fprintf(w, `{"Labels": {%q: "c", %q: "shop/default"}}`, labelCluster, labelNetwork)
					return
				}
				creations++
				w.WriteHeader(status)
				fmt.Fprintf(w, `{"message": %q}`, message)
			})
			r.cfg.Cluster = "c"
			_, err := r.createNetwork(t.Context(), "shop", &api.TaskNetwork{Spec: &api.NetworkSpec{Name: "default"}})
			require.True(t, task.IsHostFault(err), err)
			require.Equal(t, 1, creations, "a second network would split the stack's tasks")
		})
	}
}

func TestLimitOfACommandBeginsWithItsProcess(t *testing.T) {
	for _, start := range []time.Duration{0, 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			r := bubbleDaemon(t, func(w http.ResponseWriter, _ *http.Request) {
				if time.Since(began) > start {
					fmt.Fprint(w, `{"Running": true, "Pid": 7}`)
				} else {
					fmt.Fprint(w, `{"Running": true}`)
				}
			})
			require.True(t, r.outlasts(t.Context(), "exec", 3*time.Second))
			require.Equal(t, start+3*time.Second, time.Since(began))
		})
	}
}
