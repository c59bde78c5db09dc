package leaderproxy_test

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api/apiconnect"
	"orch/engine/clusterapi/leaderproxy"
	"orch/engine/security/ca"
)

func TestLargeRequests(t *testing.T) {
	_, local := apiconnect.NewClusterServiceHandler(
		apiconnect.UnimplementedClusterServiceHandler{}, leaderproxy.LimitMessages())
	admin := ca.Identity{Role: ca.Operator, ID: "root", Level: "admin", Verified: true, Local: true}
	post := func(leads bool, who ca.Identity, method string, body io.Reader, prepare func(*http.Request)) string {
		r := httptest.NewRequestWithContext(ca.With(t.Context(), who), http.MethodPost, method, body)
		r.Header.Set("Content-Type", "application/proto")
		prepare(r)
		w := httptest.NewRecorder()
		f := &leaderproxy.Forwarder{Local: local, Leads: func() bool { return leads }}
		f.ServeHTTP(w, r)
		require.Contains(t, w.Body.String(), `"code":"resource_exhausted"`)
		return w.Body.String()
	}
	const put, apply = apiconnect.ClusterServicePutSecretProcedure, apiconnect.ClusterServiceApplyProcedure
	length := func(n int64) func(*http.Request) { return func(r *http.Request) { r.ContentLength = n } }
	for _, leads := range []bool{true, false} {
		require.Contains(t, post(leads, admin, put, http.NoBody, length(1<<30)),
			"the request has 1 GiB, more than the limit of 16 MiB")
		require.Contains(t, post(leads, admin, apply, http.NoBody, length(1<<30)), "limit of 256 MiB")
		require.Contains(t, post(leads, ca.Identity{}, apply, http.NoBody, length(1<<30)), "limit of 16 MiB")
		require.Contains(t, post(leads, admin, put, rand.Reader, length(-1)), "larger than the limit of 16 MiB")
	}

	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	_, err := z.Write(make([]byte, 17<<20))
	require.NoError(t, err)
	require.NoError(t, z.Close())
	post(true, admin, put, &packed, func(r *http.Request) { r.Header.Set("Content-Encoding", "gzip") })
}

// deadlineRecorder is a response that notes whether reading its request has a deadline.
type deadlineRecorder struct {
	*httptest.ResponseRecorder
	hasDeadline bool
}

func (r *deadlineRecorder) SetReadDeadline(time.Time) error {
	r.hasDeadline = true
	return nil
}

func TestOnlyUnverifiedCallersHaveATimeLimitForTheirBody(t *testing.T) {
	f := &leaderproxy.Forwarder{Leads: func() bool { return true }, Local: http.NotFoundHandler()}
	for _, caller := range []ca.Identity{{}, {Role: ca.Operator}, {Role: ca.Operator, Verified: true}} {
		w := &deadlineRecorder{ResponseRecorder: httptest.NewRecorder()}
		const method = apiconnect.ClusterServiceLoginProcedure
		f.ServeHTTP(w, httptest.NewRequestWithContext(ca.With(t.Context(), caller), http.MethodPost, method, nil))
		if w.hasDeadline == caller.Verified {
			t.Errorf("%+v has a deadline: %v", caller, w.hasDeadline)
		}
	}
}
