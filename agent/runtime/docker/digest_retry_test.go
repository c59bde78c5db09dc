package docker

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/image/registrytest"
	"orch/engine/api"
)

func TestAMomentaryRateLimitIsRetried(t *testing.T) {
	r := runtimeWithRegistries(t, loopbackIsInsecure)
	remote := registrytest.Start(registrytest.Config{Auth: registrytest.Token})
	defer remote.Close()
	image := remote.Host + "/app:1"
	digest := remote.Put("app", "1", nil)

	remote.SetMode(registrytest.ThrottledOnce)
	require.Equal(t, digest, r.Resolve(t.Context(), &api.ImageQuery{Image: image}).Digest)
	remote.SetMode(registrytest.ThrottledOnce)
	require.Equal(t, digest, r.CheckTag(t.Context(), &api.TagQuery{Kind: api.TagHead, Image: image}).Digest)
}

// refusing responds to every request with an error, without a network.
type refusing struct {
	status     int
	retryAfter string
	requests   int
}

func (f *refusing) RoundTrip(*http.Request) (*http.Response, error) {
	f.requests++
	w := httptest.NewRecorder()
	w.Header().Set("Retry-After", f.retryAfter)
	w.WriteHeader(f.status)
	return w.Result(), nil
}

func TestRetriesEndInTime(t *testing.T) {
	const soon = "Sat, 01 Jan 2000 00:00:03 GMT" // in three seconds, by the clock of synctest
	const backoffs = 1750 * time.Millisecond
	for name, c := range map[string]struct {
		registry refusing
		timeout  time.Duration
		requests int
		waited   time.Duration
	}{
		"no header":         {refusing{status: 429}, resolveTimeout, 4, backoffs},
		"an invalid header": {refusing{status: 429, retryAfter: "1.2ms"}, resolveTimeout, 4, backoffs},
		"a server's error":  {refusing{status: 503}, resolveTimeout, 4, backoffs},
		"a missing image":   {refusing{status: 404}, resolveTimeout, 1, 0},
		"a short timeout":   {refusing{status: 429, retryAfter: "2"}, resolveTimeout, 2, 2 * time.Second},
		"a long timeout":    {refusing{status: 429, retryAfter: "2"}, checkTagTimeout, 3, 4 * time.Second},
		"a long limit":      {refusing{status: 429, retryAfter: "60"}, checkTagTimeout, 1, 0},
		"a date":            {refusing{status: 503, retryAfter: soon}, checkTagTimeout, 4, 4500 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			defer cancel()
			start := time.Now()
			request := httptest.NewRequestWithContext(ctx, http.MethodHead, "/v2/", nil)
			request.Body = nil
			response, err := withRetries(ctx, &c.registry).RoundTrip(request)
			require.NoError(t, err, name)
			require.Equal(t, c.registry.status, response.StatusCode, name)
			require.Equal(t, c.requests, c.registry.requests, name)
			require.InDelta(t, c.waited, time.Since(start), float64(c.waited/10), name)
		})
	}
}
