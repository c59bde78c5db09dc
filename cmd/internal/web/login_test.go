package web

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
)

func TestLogoutEndsStreams(t *testing.T) {
	_, b := serve(t, newFake(1))
	stream, err := b.Get(b.url + "/live?page=/")
	require.NoError(t, err)
	defer stream.Body.Close()
	b.post("/logout", url.Values{"token": {b.token()}}, nil)
	_, err = io.Copy(io.Discard, stream.Body)
	require.NoError(t, err)
}

// Only the browser that has started a login completes it, and only once.
func TestCallback(t *testing.T) {
	states := make(chan string, 1)
	address := listen(t, Logins{Account: func(_ context.Context, state string) (string, Finish, error) {
		states <- state
		return "/", func(context.Context, url.Values) (clients.Cluster, error) { return newFake(1), nil }, nil
	}})
	own, other := visit(t, address), visit(t, address)
	own.get("/login")
	back := CallbackPath + "?state=" + <-states
	for i, b := range []*browser{other, own, own} {
		code, _ := b.get(back)
		require.Equal(t, i == 1, code == http.StatusOK, "request %d", i)
	}
}

// A client that has used up its attempts doesn't lock out the others. Only a route may say who the client is.
func TestLoginIsRateLimited(t *testing.T) {
	for _, isProxied := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			logins, key := SingleUseLogins(newFake(1))
			logins.IsProxied = isProxied
			ended, end := context.WithCancel(t.Context())
			end() // no session starts
			pages := newServer(ended, logins).handler()
			attempt := func(peer, forwarded, key string) *httptest.ResponseRecorder {
				w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/login?key="+key, nil)
				r.RemoteAddr = peer + ":1234"
				r.Header.Set("X-Forwarded-For", forwarded)
				pages.ServeHTTP(w, r)
				return w
			}
			for range maxLogins {
				require.Equal(t, http.StatusUnauthorized, attempt("127.0.0.1", "192.0.2.1", "guess").Code)
			}
			refused := attempt("127.0.0.1", "192.0.2.1", key)
			require.Equal(t, http.StatusTooManyRequests, refused.Code)
			require.Equal(t, "3", refused.Header().Get("Retry-After"))
			require.Contains(t, refused.Body.String(), "Too many login attempts")
			require.Equal(t, isProxied, attempt("127.0.0.1", "192.0.2.2", "guess").Code == http.StatusUnauthorized)
			require.Equal(t, isProxied, attempt("127.0.0.2", "192.0.2.1", "guess").Code == http.StatusTooManyRequests)
			<-time.After(3 * time.Second) // of the bubble's clock
			require.Equal(t, http.StatusOK, attempt("127.0.0.1", "192.0.2.1", key).Code, "the link wasn't used up")
		})
	}
}
