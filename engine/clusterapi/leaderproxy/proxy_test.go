package leaderproxy_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/clusterapi/leaderproxy"
	"orch/engine/security/ca"
)

// unreachable counts the dials to an engine that refuses them.
type unreachable int

func (u *unreachable) RoundTrip(*http.Request) (*http.Response, error) {
	*u++
	return nil, &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("connection refused")}
}

// A leader that can't be reached is retried, with pauses.
func TestLeaderThatIsNotReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials unreachable
		f := &leaderproxy.Forwarder{
			Leads: func() bool { return false }, Leader: func() string { return "10.0.0.1:4747" },
			Transport: &dials, Logger: slog.New(slog.DiscardHandler),
		}
		w := httptest.NewRecorder()
		const method = apiconnect.ClusterServiceRestartServiceProcedure
		f.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodPost, method, strings.NewReader("{}")))
		if dials < 5 || dials > 40 {
			t.Errorf("%d dials for one request", dials)
		}
		if text := w.Body.String() + w.Header().Get("Grpc-Message"); !strings.Contains(text, "does not answer") {
			t.Errorf("answered %d %q", w.Code, text)
		}
	})
}

// A new leader that can't commit its first entry never gets ready. It answers what may be stale, so that operators can
// learn why, and refuses the rest with the reason.
func TestLeaderThatCannotCommit(t *testing.T) {
	const why = "nothing is committed"
	f := &leaderproxy.Forwarder{
		Leads: func() bool { return false }, Stalled: func() bool { return true },
		Why: func(ca.Identity) string { return why },
		Local: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprint(w, "served")
		}),
	}
	ctx := ca.With(t.Context(), ca.Identity{Role: ca.Operator, Level: "admin", Verified: true, Local: true})
	for method, want := range map[string]string{
		apiconnect.ClusterServiceInfoProcedure: "served" + why, apiconnect.ClusterServiceApplyProcedure: why,
	} {
		w := httptest.NewRecorder()
		f.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, method, strings.NewReader("{}")))
		if got := w.Body.String() + w.Header().Get(api.StaleHeader); !strings.Contains(got, want) {
			t.Errorf("%s: %q", method, got)
		}
	}
}

// reset is an engine whose connection breaks after a request was sent.
type reset struct{}

func (reset) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, &net.OpError{Op: "read", Net: "tcp", Err: errors.New("connection reset")}
}

func TestACutOffEngineOnlyInvitesARepeatIfItHasChangedNothing(t *testing.T) {
	const read, change = apiconnect.ClusterServiceInfoProcedure, apiconnect.ClusterServiceRunJobProcedure
	for name, test := range map[string]struct {
		method, leader string
		isCutOff       bool
		want           string
	}{
		"a stale response":       {read, "", true, "n2-id"},
		"a refused change":       {change, "", true, "n2-id"},
		"a change that was sent": {change, "10.0.0.1:4747", true, ""},
		"no engine has a leader": {change, "", false, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &leaderproxy.Forwarder{
				Leads: func() bool { return false }, Leader: func() string { return test.leader },
				Why: func(ca.Identity) string { return "why" }, CutOff: func() bool { return test.isCutOff },
				NodeID: "n2-id", Local: http.NotFoundHandler(), Transport: reset{},
				Logger: slog.New(slog.DiscardHandler),
			}
			ctx := ca.With(t.Context(), ca.Identity{Role: ca.Operator, Verified: true})
			w := httptest.NewRecorder()
			f.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, test.method, strings.NewReader("{}")))
			if got := w.Header().Get(api.CutOffHeader); got != test.want {
				t.Errorf("%s: the header is %q, want %q", name, got, test.want)
			}
		})
	}
}

func TestOnlyWhatChangedNothingIsRepeated(t *testing.T) {
	for name, test := range map[string]struct {
		code     connect.Code
		reason   string
		attempts int
	}{
		"a handover":         {connect.CodeUnavailable, api.ReasonAgain, 2},
		"an unknown outcome": {connect.CodeUnavailable, "", 1},
		"a broken engine":    {connect.CodeInternal, api.ReasonAgain, 1},
	} {
		for _, protocol := range []string{"application/proto", "application/grpc"} {
			synctest.Test(t, func(t *testing.T) {
				attempts := 0
				p := &leaderproxy.Repeater{Next: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					attempts++
					if attempts == 1 {
						err := connect.NewError(test.code, errors.New(name))
						err.Meta().Set(api.ReasonHeader, test.reason)
						_ = connect.NewErrorWriter().Write(w, r, err)
					}
				})}
				r := httptest.NewRequest(http.MethodPost, apiconnect.ClusterServiceRunJobProcedure, nil)
				r.Header.Set("Content-Type", protocol)
				p.ServeHTTP(httptest.NewRecorder(), r)
				if attempts != test.attempts {
					t.Errorf("%s over %s: %d attempts, want %d", name, protocol, attempts, test.attempts)
				}
			})
		}
	}
}
