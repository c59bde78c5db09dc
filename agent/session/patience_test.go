package session_test

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"orch/agent/session"
	"orch/engine/api"
)

// slow is an engine that never answers; it records how long clients wait.
type slow struct {
	mu     sync.Mutex
	waited []time.Duration
}

func (s *slow) RoundTrip(r *http.Request) (*http.Response, error) {
	start := time.Now()
	<-r.Context().Done()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waited = append(s.waited, time.Since(start))
	return nil, r.Context().Err()
}

// The timeout grows for an engine that is too slow to answer.
func TestSlowEngineGetsMoreTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var s slow
		err := session.Run(ctx, session.Config{
			NodeID: "n1", Client: &http.Client{Transport: &s}, Engines: func() []string { return []string{"engine"} },
			Worker: &worker{}, Facts: session.NewFacts(&api.NodeFacts{}), Logger: slog.New(slog.DiscardHandler),
		})
		synctest.Wait()
		s.mu.Lock()
		defer s.mu.Unlock()
		want := []time.Duration{3 * time.Second, 6 * time.Second, 12 * time.Second, 12 * time.Second}
		if !errors.Is(err, context.DeadlineExceeded) || len(s.waited) < len(want) ||
			!slices.Equal(s.waited[:len(want)], want) {
			t.Errorf("%v, waited %v", err, s.waited)
		}
	})
}

// An agent tells the engine how long it waits, which is longer once it knows that the cluster is large.
func TestPatienceGrowsWithTheCluster(t *testing.T) {
	patiences := make(chan time.Duration, 10)
	r := beginOver(t, func(t *testing.T, h http.Handler) (http.RoundTripper, string) {
		return socketsWith(t, h, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			patiences <- api.PatienceOf(hello.SupportedProtos)
			return nil, nil
		}})
	})
	r.welcome(5 * time.Second)
	if got := <-patiences; got != 3*time.Second {
		t.Errorf("the first connection names %v", got)
	}
	r.e.end <- errors.New("the session is over")
	r.welcome(time.Hour)
	if got := <-patiences; got != 7*time.Second {
		t.Errorf("the second connection names %v", got)
	}
}
