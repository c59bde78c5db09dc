package docker

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// The messages are those of FormatError in github.com/moby/moby, daemon/internal/streamformatter.
func TestAPullFailsWithItsErrorDetail(t *testing.T) {
	for _, message := range []string{
		`{"errorDetail": {"message": "unexpected EOF"}}`,
		`{"errorDetail": {"message": "unexpected EOF"}, "error": "unexpected EOF"}`,
		`{"error": "unexpected EOF"}`,
	} {
		err := readPull(strings.NewReader(message), func(pullMessage) {}, func(string) {})
		require.EqualError(t, err, "unexpected EOF", message)
	}
}

func TestARateLimitedPullIsRetried(t *testing.T) {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	const limitedHeader = "HTTP/1.1 429 Too Many Requests\r\nConnection: close\r\n\r\n"
	for response, want := range map[string]time.Duration{
		okHeader + `{"error": "toomanyrequests: retry-after: 1.2ms"}`:      2 * pullRetryDelay,
		okHeader + `{"error": "unexpected status: 429 Too Many Requests"}`: 2 * pullRetryDelay,
		limitedHeader + "error from registry: retry-after: 1.2ms":          2 * pullRetryDelay,
		okHeader + `{"error": "manifest unknown"}`:                         0,
	} {
		synctest.Test(t, func(t *testing.T) {
			r := slowDaemon(t, 0, response)
			r.log = slog.New(slog.DiscardHandler)
			start := time.Now()
			_, err := r.pull(t.Context(), "shop", "r.test/app:1", func(string) {})
			require.Error(t, err)
			require.NotContains(t, err.Error(), "this node's connection")
			require.Equal(t, want, time.Since(start), response)
		})
	}
}
