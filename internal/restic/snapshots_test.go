package restic_test

import (
	"crypto/sha256"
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

// Up to 0.19, restic skips such snapshots and exits with 0. Since 0.20, it fails at the first, and lists none.
func TestDamagedSnapshotsHideNoOthers(t *testing.T) {
	r := local(t)
	foreign := random(100) // Its name fits its content, as if it had been written with another key.
	damaged := []string{fmt.Sprintf("%x", sha256.Sum256(foreign)), strings.Repeat("f", 64)}
	fill(t, r.URL, map[string]string{"snapshots/" + damaged[0]: string(foreign)})
	all, err := r.Snapshots(t.Context())
	require.ErrorIs(t, err, restic.ErrDamaged)
	require.Empty(t, all)

	first := backUp(t, r, someFiles).ID
	second := backUp(t, r, someFiles).ID
	fill(t, r.URL, map[string]string{"snapshots/" + damaged[1]: string(random(100))})
	all, err = r.Snapshots(t.Context())
	require.ErrorIs(t, err, restic.ErrDamaged)
	require.Len(t, all, 2, "%v", err)
	require.Equal(t, []string{first, second}, []string{all[0].ID, all[1].ID})

	for _, id := range damaged {
		require.ErrorIs(t, r.Forget(t.Context(), []string{id}), restic.ErrDamaged)
		_, err = r.Size(t.Context(), id)
		require.ErrorIs(t, err, restic.ErrDamaged)
	}
	broken, err := r.Broken(t.Context(), []string{first, damaged[0], damaged[1]})
	require.NoError(t, err)
	require.Equal(t, damaged, broken)
}

func TestSnapshotsThatAreGoneAreNotBroken(t *testing.T) {
	r := local(t)
	lacking := backUp(t, r, map[string]string{"large": string(random(100_000))}).ID
	require.NoError(t, os.Remove(fileOf(r, "data")))
	whole := backUp(t, r, someFiles).ID
	gone := backUp(t, r, someFiles).ID
	require.NoError(t, os.Remove(filepath.Join(r.URL, "snapshots", gone)))
	_, err := r.Repair(t.Context(), restic.Check{})
	require.NoError(t, err)

	d, err := r.Repair(t.Context(), restic.Check{Whole: []string{gone[:8], whole[:8]}})
	require.NoError(t, err)
	require.Empty(t, d.Found)
	broken, err := r.Broken(t.Context(), []string{gone[:8], lacking[:8], whole[:8]})
	require.NoError(t, err)
	require.Equal(t, []string{lacking[:8]}, broken)
}

// refusing returns r behind a server that denies some requests, as a bucket's policy does. The response is that of
// https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html.
func refusing(
	t *testing.T, r restic.Repository, s *restictest.S3, isDenied func(*http.Request) bool,
) restic.Repository {
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if !isDenied(request) {
			s.ServeHTTP(w, request)
			return
		}
		w.WriteHeader(http.StatusForbidden)
		w.Write([]byte("<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>"))
	}))
	t.Cleanup(front.Close)
	_, path, _ := strings.Cut(strings.TrimPrefix(r.URL, "s3:http://"), "/")
	r.URL = "s3:" + front.URL + "/" + path
	return r
}

func TestAFailedListIsNotAnEmptyOne(t *testing.T) {
	r, s := onS3(t)
	ids := []string{backUp(t, r, someFiles).ID}
	r = refusing(t, r, s, func(request *http.Request) bool {
		return strings.HasSuffix(request.URL.Query().Get("prefix"), "snapshots/")
	})
	_, err := r.Snapshots(t.Context())
	require.ErrorContains(t, err, "refuses access")
	_, err = r.Broken(t.Context(), ids)
	require.ErrorContains(t, err, "refuses access")
	require.ErrorContains(t, r.Forget(t.Context(), ids), "refuses access")
}

// restic 0.17 and 0.18 exit with 0 here, and would prune the snapshot's data.
func TestASnapshotThatCannotBeRemoved(t *testing.T) {
	r, s := onS3(t)
	id := backUp(t, r, someFiles).ID
	r = refusing(t, r, s, func(request *http.Request) bool {
		return request.Method == http.MethodDelete && strings.Contains(request.URL.Path, "/snapshots/")
	})
	require.ErrorContains(t, r.Forget(t.Context(), []string{id}), "refuses access")
	require.Equal(t, someFiles, restored(t, r, id))
}

// restic 0.19.0 prints its progress before the result.
func TestSize(t *testing.T) {
	r := local(t)
	size, err := r.Size(t.Context(), backUp(t, r, map[string]string{"a": "12345"}).ID)
	require.NoError(t, err)
	require.EqualValues(t, 5, size)
}
