package dispatch

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// flushes records how many bytes each flush sends.
type flushes struct {
	*httptest.ResponseRecorder
	sent  int
	sizes []int
}

func (f *flushes) Flush() { f.sizes, f.sent = append(f.sizes, f.Body.Len()-f.sent), f.Body.Len() }

func TestSmallBuffers(t *testing.T) {
	message := strings.Repeat("0123456789", 1000)
	out := &flushes{ResponseRecorder: httptest.NewRecorder()}
	SmallBuffers(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		awaitMessage(r.Context())
		got, err := io.ReadAll(r.Body)
		require.NoError(t, err)
		awaitMessage(r.Context()) // returns at the end, too
		n, err := w.Write(got)
		require.NoError(t, err)
		require.Len(t, got, n)
		w.(http.Flusher).Flush()
	})).ServeHTTP(out, httptest.NewRequest(http.MethodPost, "/", strings.NewReader(message)))
	require.Equal(t, message, out.Body.String())
	require.Equal(t, []int{frameSize, frameSize, len(message) - 2*frameSize}, out.sizes)
}
