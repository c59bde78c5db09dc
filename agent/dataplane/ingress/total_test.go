package ingress

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

func TestErrorsCountAsFailedClientsUnlessTheyAnnounceMaintenance(t *testing.T) {
	p, at := start(t), free(t)
	_, target := task(t, "a", func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("later") {
			w.Header().Set("Retry-After", "600")
		}
		w.WriteHeader(map[string]int{"/ok": 200, "/missing": 404, "/bug": 500, "/busy": 503}[r.URL.Path])
	})
	route := onHTTP(at, target)
	route.Service = "s/a"
	dialable(t, p, route)
	h2 := &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	defer h2.CloseIdleConnections()
	failed := uint64(0)
	for _, client := range []*http.Client{http.DefaultClient, {Transport: h2}} {
		for path, n := range map[string]uint64{
			"/ok": 0, "/missing": 0, "/bug": 1, "/bug?later": 1, "/busy": 1, "/busy?later": 0,
		} {
			fetch(t, client, "GET", "http://"+at+path, "")
			failed += n
			require.Equal(t, failed, p.Totals()[0].Failed, path)
		}
	}
	require.Contains(t, p.Totals()[0].LastFailure, `task "s/a#1" responded with status 50`)
}

func TestAResponseThatIsCutOffFailsItsClient(t *testing.T) {
	p, at := start(t), free(t)
	route := onHTTP(at, &api.Target{
		TaskId: "s/a#1", Address: speaks(t, "HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\nshort", true),
	})
	route.Service = "s/a"
	dialable(t, p, route)
	talk(t, at, "GET / HTTP/1.1\r\nHost: a\r\n\r\n") // returns once the proxy has closed the connection
	require.Equal(t, []uint64{1, 0}, []uint64{p.Totals()[0].Failed, p.Totals()[0].Served()})
}

func TestARequestThatFindsNoTaskFailsWithoutAVersion(t *testing.T) {
	p, at := start(t), free(t)
	p.Limits.Hold = time.Millisecond
	route := onHTTP(at)
	route.Service = "s/a"
	dialable(t, p, route)
	fetch(t, http.DefaultClient, "GET", "http://"+at, "")
	all := p.Totals()
	require.Len(t, all, 1)
	require.Empty(t, all[0].Version)
	require.Equal(t, []uint64{1, 1}, []uint64{all[0].Requests, all[0].Failures})
}

// fakeAttempt is an attempt whose results are given.
type fakeAttempt func(*api.Target) (int, error)

func (s fakeAttempt) send(_ context.Context, t *api.Target) (int, error) { return s(t) }
func (fakeAttempt) isSafe() bool                                         { return true }
func (fakeAttempt) hasClientGone() bool                                  { return false }
func (fakeAttempt) isMirrored() bool                                     { return false }
func (fakeAttempt) hasRetryAfter() bool                                  { return false }

func TestAClientFailsOnceHoweverManyAttemptsDo(t *testing.T) {
	refused := func(target *api.Target) (int, error) { return 0, unreachable(target, context.DeadlineExceeded) }
	leavesAfter := func(d time.Duration) func(*api.Target, time.Duration) (int, error) {
		return func(*api.Target, time.Duration) (int, error) {
			time.Sleep(d) // on the simulated clock
			return 0, errGone
		}
	}
	for name, c := range map[string]struct {
		send              func(target *api.Target, held time.Duration) (int, error)
		failed, unreached uint64
	}{
		"no task listens": {func(target *api.Target, _ time.Duration) (int, error) { return refused(target) }, 1, 1},
		"it is slow to listen": {func(target *api.Target, held time.Duration) (int, error) {
			if held < 10*time.Second {
				return refused(target)
			}
			return 200, nil
		}, 0, 0},
		"it hangs":                  {leavesAfter(5 * time.Second), 1, 0},
		"the client leaves at once": {leavesAfter(0), 0, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, began := &Publisher{}, time.Now()
			route := &api.Route{Service: "s/a", Targets: []*api.Target{{TaskId: "s/a.1#1"}, {TaskId: "s/a.2#1"}}}
			b := p.newBackend(route)
			b.set(route)
			send := func(target *api.Target) (int, error) { return c.send(target, time.Since(began)) }
			_, _ = b.forward(t.Context(), fakeAttempt(send), &account{})
			sum := &api.ServiceTraffic{}
			if all := p.Totals(); len(all) > 0 {
				sum = all[0]
			}
			require.Equal(t, []uint64{c.failed, c.unreached}, []uint64{sum.Failed, sum.Unreached}, name)
			counted := p.Traffic(&api.TrafficQuery{Service: "s/a", Window: durationpb.New(time.Minute)})
			require.Equal(t, c.failed-c.unreached, counted.Abandoned, name)
			require.Equal(t, counted.Abandoned, sum.Abandoned, name)
		})
	}
}
