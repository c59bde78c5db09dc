package ingress

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

func TestAHeldRequestWakesItsService(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newScaledSite(t, api.ProtocolHTTPS, &api.Rule{}, client2, Limits{})
		body := strings.Repeat("x", 300<<10)
		result := s.later(s.request(http.MethodPost, "/order", strings.NewReader(body)))
		s.awaitWake("s/web")
		s.awaitLoad("s/web", "1 arrived, 1 in flight, 1 queued")
		s.set(false)
		s.awaitWake()
		s.set(false, served(t, "v1", task2, http.HandlerFunc(returnsBody)))
		require.True(t, <-result == "200 /order "+body)
		s.awaitLoad("s/web", "1 arrived, 0 in flight, 0 queued")
	})
}

func TestClientsThatLeaveAreNotInFlight(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		s := newScaledSite(t, api.ProtocolHTTPS, &api.Rule{}, http2, Limits{})
		ctx, leave := context.WithCancel(t.Context())
		result := s.later(s.request(http.MethodGet, "/", nil).WithContext(ctx))
		s.awaitWake("s/web")
		leave()
		require.Contains(t, <-result, "canceled")
		s.awaitWake()
		s.awaitLoad("s/web", "1 arrived, 0 in flight, 0 queued")
	}
}

// The route's timeout is for the task, so it doesn't end the wait for one.
func TestHoldingEnds(t *testing.T) {
	limits, rule := Limits{WakeHold: 50 * time.Millisecond}, &api.Rule{Timeout: durationpb.New(time.Millisecond)}
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newScaledSite(t, api.ProtocolHTTPS, rule, client2, limits)
		s.get("/", "503 the service is not available")
		s.set(false, served(t, "v1", task2, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
		})))
		s.get("/", "504")
		s.awaitLoad("s/web", "2 arrived, 0 in flight, 0 queued")
	})
	s := newScaledSite(t, api.ProtocolTCP, nil, false, limits)
	require.Empty(t, ask(t, s.at, ""))
	s.awaitLoad("s/web", "1 arrived, 0 in flight, 0 queued")
}

// The timeout of forward_auth is for the task, too.
func TestChecksWakeTheAuthenticationService(t *testing.T) {
	for timeout, want := range map[time.Duration]string{time.Minute: "200 / ", time.Nanosecond: "504"} {
		for _, http2 := range []bool{false, true} {
			auth := authBy("/")
			auth.Timeout = durationpb.New(timeout)
			s := newScaledSite(t, api.ProtocolHTTPS, &api.Rule{ForwardAuth: auth}, http2, Limits{})
			_, sso := task(t, "sso", returnsBody)
			_, web := task(t, "web", returnsBody)
			s.route.AuthAutoscaled = &api.Autoscaled{Service: "s/sso", Asleep: true}
			s.set(true)
			result := s.later(s.request(http.MethodGet, "/", nil))
			s.awaitWake("s/sso")
			s.awaitLoad("s/web", "none")
			s.route.AuthAutoscaled.Asleep, s.route.AuthTargets = false, []*api.Target{sso}
			s.set(false, web)
			got := <-result
			require.True(t, strings.HasPrefix(got, want), "with a timeout of %s: %s", timeout, got)
			s.awaitLoad("s/sso", "1 arrived, 0 in flight, 0 queued")
		}
	}
}

// The service goes to sleep under load, again and again. Each task is stopped once it has drained.
func TestNoRequestIsLostAroundSleep(t *testing.T) {
	eachProtocol(t, func(t *testing.T, client2, task2 bool) {
		s := newScaledSite(t, api.ProtocolHTTPS, &api.Rule{}, client2, Limits{})
		var clients sync.WaitGroup
		var isOver atomic.Bool
		var sent atomic.Int64
		for range 4 {
			clients.Go(func() {
				for !isOver.Load() {
					body := fmt.Sprint(sent.Add(1))
					got := <-s.later(s.request(http.MethodPost, "/", strings.NewReader(body)))
					if got != "200 / "+body {
						t.Errorf("request %s: %s", body, got)
					}
				}
			})
		}
		for i := range 20 {
			s.awaitWake("s/web")
			server := httptest.NewUnstartedServer(http.HandlerFunc(returnsBody))
			server.Config.Protocols = new(http.Protocols)
			server.Config.Protocols.SetHTTP1(true)
			server.Config.Protocols.SetUnencryptedHTTP2(task2)
			server.Start()
			target := &api.Target{TaskId: fmt.Sprint("s/web.1#", i+1), Address: server.Listener.Addr().String()}
			enough := sent.Load() + 20
			s.set(false, target)
			require.Eventually(t, func() bool { return sent.Load() > enough }, time.Minute, time.Millisecond)
			s.set(true, target)
			s.set(true)
			require.Eventually(t, func() bool { return s.p.TotalInFlight() == 0 }, time.Minute, time.Millisecond)
			server.Close()
		}
		isOver.Store(true)
		s.set(false, served(t, "last", task2, http.HandlerFunc(returnsBody)))
		clients.Wait()
		s.awaitLoad("s/web", fmt.Sprint(sent.Load(), " arrived, 0 in flight, 0 queued"))
	})
}

func TestATaskThatHasJustWokenIsRetriedSooner(t *testing.T) {
	for autoscaled, first := range map[*api.Autoscaled]time.Duration{{}: minRetryPause, nil: maxRetryPause} {
		var p Publisher
		r := &api.Route{Protocol: api.ProtocolHTTP, Autoscaled: autoscaled}
		p.gauges.set([]*api.Route{r}, nil)
		b := p.newBackend(r)
		b.set(r)
		woke := time.Now()
		r.Targets = []*api.Target{{TaskId: "s/web.1#1"}}
		b.set(r)
		require.Equal(t, first, b.retryPause(woke))
		require.Equal(t, maxRetryPause, b.retryPause(woke.Add(time.Hour)))
	}
}
