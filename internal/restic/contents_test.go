package restic_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/restic"
	"orch/internal/restic/restictest"
)

var someID = strings.Repeat("ab", 32)

// withLists returns a repository in the bucket of s. Requests for the list of its data go to another handler.
func withLists(t *testing.T, s *restictest.S3, list http.HandlerFunc) restic.Repository {
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("prefix") == "orch/data/" {
			list(w, r)
		} else {
			s.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	return restic.Repository{URL: "s3:" + front.URL + "/backups/orch", Password: password, Access: s.Access}
}

// The responses follow https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListObjectsV2.html and ErrorResponses.html.
func TestNoRepositoryIsCreatedWithoutAWholeList(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	const truncated = "<ListBucketResult><IsTruncated>true</IsTruncated>"
	for name, response := range map[string]struct {
		status int
		body   string
	}{
		"denied":           {403, "<Error><Code>AccessDenied</Code></Error>"},
		"timed out":        {400, "<Error><Code>RequestTimeout</Code></Error>"},
		"a proxy's 404":    {404, "404 page not found"},
		"a proxy's page":   {200, "<html><body>Maintenance</body></html>"},
		"cut off":          {200, "<ListBucketResult><Contents>"},
		"no next page":     {200, truncated + "</ListBucketResult>"},
		"always this page": {200, truncated + "<NextContinuationToken>1</NextContinuationToken></ListBucketResult>"},
	} {
		t.Run(name, func(t *testing.T) {
			r := withLists(t, restictest.NewFakeS3(t, nil), func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(response.status)
				fmt.Fprint(w, response.body)
			})
			require.ErrorContains(t, r.Reach(t.Context()), "nor list its files")
		})
	}
}

func TestDataOnALaterPageOfAList(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	s := restictest.NewFakeS3(t, nil)
	s.Put(t, "data/.keep", "not a file of restic")
	s.Put(t, "data/ab/"+someID, "all that is left")
	r := withLists(t, s, func(w http.ResponseWriter, r *http.Request) {
		r.URL.RawQuery += "&max-keys=1"
		s.ServeHTTP(w, r)
	})
	require.ErrorIs(t, r.Reach(t.Context()), restic.ErrKeyless)
}

func TestMissingBucketHasNoRepository(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	s := restictest.NewS3(t, nil)
	r := restic.Repository{URL: strings.Replace(s.URL, "/backups/", "/new/", 1), Password: password, Access: s.Access}
	_, err := r.Snapshots(t.Context())
	require.ErrorIs(t, err, restic.ErrNoRepository)
}

func TestNoRepositoryIsCreatedOverAnUnreadableFolder(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	for _, unreadable := range []string{"snapshots", "data/ab"} {
		s := restictest.NewSFTP(t)
		fill(t, s.Dir, map[string]string{"keys/" + someID: "the only key", "data/.keep": "not a file of restic"})
		loop := filepath.Join(s.Dir, unreadable)
		require.NoError(t, os.Symlink(loop, loop)) // even root can't read this
		for _, r := range []restic.Repository{{URL: s.Dir}, {URL: s.URL, Access: s.Access}} {
			r.Password = password
			err := r.Reach(t.Context())
			require.FileExists(t, filepath.Join(s.Dir, "keys", someID))
			require.ErrorContains(t, err, "nor list its files", r.URL)
		}
	}
}
