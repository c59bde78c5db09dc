package ingress

import (
	"bytes"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestConditionsWithTheTagOfACompressedResponse(t *testing.T) {
	serve := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Etag", `"`+r.URL.Path+`"`)
		w.Header().Set("X-Got", r.Header.Get("If"))
		http.ServeContent(w, r, "a.html", time.Time{}, bytes.NewReader(prose(2000)))
	}
	compressingSite(t, serve, func(t *testing.T, get func(string, string, ...string) *http.Response) {
		tag := get("GET", "/v1", "Accept-Encoding", "gzip").Header.Get("Etag")
		require.Equal(t, http.StatusOK, get("PUT", "/v1", "If-Match", tag).StatusCode)
		require.Equal(t, http.StatusPreconditionFailed, get("PUT", "/v2", "If-Match", tag).StatusCode)
		require.Equal(t, http.StatusOK, get("GET", "/v1", "If-Range", tag, "Range", "bytes=9-").StatusCode)
		a := get("GET", "/v1", "If-None-Match", `"a", `+tag, "Accept-Encoding", "gzip")
		require.Equal(t, http.StatusNotModified, a.StatusCode)
		require.Equal(t, tag, a.Header.Get("Etag"))
		for sent, want := range map[string]string{
			`([W/"a-orch"] [W/"own"] ["b-orch"])`: `(["a"] [W/"own"] ["b"])`, `-orch"`: `-orch"`, "*": "*",
		} {
			require.Equal(t, want, get("PUT", "/v1", "If", sent).Header.Get("X-Got"))
		}
	})
}
