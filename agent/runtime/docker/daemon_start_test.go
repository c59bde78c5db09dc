package docker

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"path"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// Docker 20.10 only closes its listener before it stops the containers, and still answers on open connections (Close
// in moby's api/server/server.go). Its answer there would say that a server which it has just stopped ended by itself.
func TestADaemonThatShutsDownIsNotAskedWhenItStarted(t *testing.T) {
	asked, mayAnswer := make(chan struct{}), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		if path.Base(q.URL.Path) == "version" {
			close(asked)
			<-mayAnswer
		}
		fmt.Fprint(w, `{"Created": "2020-01-01T00:00:00Z"}`)
	}))
	r := runtimeOf(t, server)
	started, err := r.Started(t.Context())
	require.NoError(t, err)
	require.Equal(t, 2020, started.Year())

	// Another call is under way when the shutdown begins, and frees its connection while Started dials.
	var otherCall sync.WaitGroup
	otherCall.Go(func() { _, _ = r.docker().ServerVersion(t.Context()) })
	finishOtherCall := sync.OnceFunc(func() {
		close(mayAnswer)
		otherCall.Wait()
	})
	defer finishOtherCall()
	<-asked
	require.NoError(t, server.Listener.Close())
	trace := &httptrace.ClientTrace{ConnectStart: func(_, _ string) { finishOtherCall() }}

	_, err = r.Started(httptrace.WithClientTrace(t.Context(), trace))
	require.ErrorContains(t, err, "Docker does not answer")
}
