package health

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

func TestVisit(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path == "/hang":
			<-r.Context().Done()
		case r.URL.Path == "/maintenance":
			w.Header().Set("Retry-After", "60")
			w.WriteHeader(http.StatusServiceUnavailable)
		case r.URL.Path == "/abort":
			panic(http.ErrAbortHandler)
		case r.Host == "shop.test" && r.Header.Get("X-Forwarded-Proto") == "https":
			http.Redirect(w, r, "/hang", http.StatusFound)
		default:
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	plain, secure := httptest.NewServer(handler), httptest.NewTLSServer(handler)
	defer plain.Close()
	defer secure.Close()
	visit := func(s *httptest.Server, timeout time.Duration, q *api.VisitQuery) string {
		at := netip.MustParseAddrPort(s.Listener.Addr().String())
		q.Port, q.Timeout = uint32(at.Port()), durationpb.New(timeout)
		got := Visit(t.Context(), at.Addr().String(), q)
		return fmt.Sprint(got.Status, got.Refused, got.Hangs)
	}
	headers := map[string]string{"X-Forwarded-Proto": "https"}
	require.Equal(t, "302 false false", visit(plain, time.Hour, &api.VisitQuery{Host: "shop.test", Headers: headers}))
	require.Equal(t, "500 false false", visit(secure, time.Hour, &api.VisitQuery{TlsName: "other.test"}))
	require.Equal(t, "0 false false", visit(plain, time.Hour, &api.VisitQuery{Path: "/abort"}))
	require.Equal(t, "0 false false", visit(plain, time.Hour, &api.VisitQuery{Path: "/maintenance"}))
	require.Equal(t, "0 false true", visit(plain, time.Millisecond, &api.VisitQuery{Path: "/hang"}))
}
