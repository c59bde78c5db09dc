package health

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

func TestProbesThatPassMayWarn(t *testing.T) {
	long := strings.Repeat("x", maxLine-1)
	for output, want := range map[string]Warning{
		"":                                 {},
		"warning: low on disk":             {},
		"ok\norch-warning: low on disk":    {},
		"orch-warning: low on disk":        {Text: "low on disk"},
		"orch-warning: low\r\nfree it\nok": {"low", "free it"},
		"orch-warning: a\xffb":             {Text: "ab"},
		"orch-warning: " + long + "é\nend": {long + "…", "end"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, output) // the probe shows whether it has arrived
		}))
		t.Cleanup(server.Close)
		port := uint32(server.Listener.Addr().(*net.TCPAddr).Port)
		exec := func(context.Context, []string) (int, string, error) { return 0, output, nil }
		for _, c := range []*api.HealthCheck{{Type: api.HealthCmd}, {Type: api.HealthHTTP, Port: port}} {
			got, err := Probe(t.Context(), c, Target{Address: "127.0.0.1", Exec: exec})
			require.NoError(t, err)
			require.Equal(t, want, got, "%s: %q", c.Type, output)
		}
	}
}

func TestAWarningLastsWhileTheTaskIsHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		answers, seen := []string{"", "low", "low", "", "low", "fails", "fails"}, []string(nil)
		err := Run(ctx, &api.HealthCheck{Retries: 2}, func(context.Context) (Warning, error) {
			if len(answers) == 0 {
				cancel()
				return Warning{}, nil
			}
			answer := answers[0]
			if answers = answers[1:]; answer == "fails" {
				return Warning{}, errors.New(answer)
			}
			return Warning{Text: answer}, nil
		}, func(r Result) { seen = append(seen, r.Warning.Text) })
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, []string{"", "low", "", "low", "low", ""}, seen)
	})
}

// Without the ellipsis, the start of a secret wouldn't be concealed.
func TestATruncatedBodyEndsWithAnEllipsis(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "orch-warning: "+strings.Repeat("x", 491)+"\nhunter2") // the probe shows the result
	}))
	defer server.Close()
	c := &api.HealthCheck{Type: api.HealthHTTP, Port: uint32(server.Listener.Addr().(*net.TCPAddr).Port)}
	got, err := Probe(t.Context(), c, Target{Address: "127.0.0.1"})
	require.NoError(t, err)
	require.Equal(t, "hunter…", got.Advice)
}
