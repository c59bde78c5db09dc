package restic_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/restic"
	"orch/internal/restic/restictest"
)

const ofPreview = "/volumes/pr-1/data"

func always(restic.Snapshot) bool { return true }

func TestDeleteInAFolder(t *testing.T) {
	for _, kind := range []string{restic.Folder, restic.SFTP} {
		t.Run(kind, func(t *testing.T) {
			const name = `/it's "a" [b]*`
			r, dir := local(t), t.TempDir()+name
			if r.URL = dir + ofPreview; kind == restic.SFTP {
				s := restictest.NewSFTP(t)
				r.URL, r.Access, dir = s.URL+name+ofPreview, s.Access, s.Dir+name
			}
			fill(t, dir+ofPreview, emptyRepository(t))
			listed, unlisted := backUp(t, r, someFiles).ID, backUp(t, r, someFiles).ID

			remaining, err := r.Delete(t.Context(), []string{listed}, func(restic.Snapshot) bool { return false })
			require.NoError(t, err)
			require.Equal(t, []string{unlisted}, remaining)
			requireSnapshots(t, r, 1)
			require.Equal(t, someFiles, restored(t, r, unlisted))

			rehearsal := r
			rehearsal.ReadOnly = true
			_, err = rehearsal.Delete(t.Context(), nil, always)
			require.ErrorIs(t, err, restic.ErrReadOnly)

			_, err = r.Delete(t.Context(), []string{listed}, always)
			require.NoError(t, err)
			left, err := os.ReadDir(filepath.Join(dir, "volumes"))
			require.NoError(t, err)
			require.Empty(t, left)

			_, err = r.Delete(t.Context(), nil, always)
			require.ErrorContains(t, err, "mount its disk")
			fill(t, filepath.Join(dir, restic.ProbePath), emptyRepository(t))
			_, err = r.Delete(t.Context(), nil, always)
			require.NoError(t, err)
		})
	}
}

func TestDeleteOnS3(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	s := restictest.NewFakeS3(t, nil)
	s.Put(t, "config", "of another repository")
	r := restic.Repository{URL: s.URL, Password: password, Access: s.Access, CacheDir: t.TempDir()}
	var isProtected atomic.Bool
	// Like AWS, it names the right region in the error AuthorizationHeaderMalformed.
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		switch deletesKey := request.Method == http.MethodDelete && strings.Contains(request.URL.Path, "/keys/"); {
		case deletesKey && !strings.Contains(request.Header.Get("Authorization"), "/eu-north-1/"):
			http.Error(w, "<Error><Region>eu-north-1</Region></Error>", http.StatusBadRequest)
		case deletesKey && isProtected.Load():
			http.Error(w, "<Error><Message>Access Denied</Message></Error>", http.StatusForbidden)
		default:
			s.ServeHTTP(w, request)
		}
	}))
	defer front.Close()
	send := func(method, path, content string) string {
		request, err := http.NewRequest(method, front.URL+"/backups"+path, strings.NewReader(content))
		require.NoError(t, err)
		request.Header.Set("Authorization", "Credential="+restictest.AccessKeyID+"/")
		response, err := front.Client().Do(request)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(body)
	}
	_, err := r.Delete(t.Context(), nil, always)
	require.ErrorContains(t, err, "only a volume's repository")
	before := send(http.MethodGet, "", "")
	require.Contains(t, before, "orch/config")

	r.URL = "s3:" + front.URL + "/backups" + ofPreview
	for name, content := range emptyRepository(t) {
		send(http.MethodPut, ofPreview+"/"+name, content)
	}
	ids := []string{backUp(t, r, someFiles).ID}
	s.Set(restictest.Down)
	_, err = r.Delete(t.Context(), ids, always)
	require.ErrorContains(t, err, "can't be reached")
	s.Set(restictest.Healthy)
	isProtected.Store(true)
	_, err = r.Delete(t.Context(), ids, always)
	require.ErrorContains(t, err, "Access Denied")
	isProtected.Store(false)
	for range 2 {
		_, err = r.Delete(t.Context(), ids, always)
		require.NoError(t, err)
		require.Equal(t, before, send(http.MethodGet, "", ""))
	}
}

func TestDeleteResumesWhenOnlyTheConfigIsLeft(t *testing.T) {
	onEachKind(t, func(t *testing.T, r restic.Repository, put func(name, content string)) {
		files := emptyRepository(t)
		for name, content := range files {
			put(name, content)
		}
		stranger := r
		stranger.Password = "of another cluster"
		_, err := stranger.Delete(t.Context(), nil, always)
		require.ErrorIs(t, err, restic.ErrWrongPassword)

		for name := range files {
			if name != "config" {
				put(name, "")
			}
		}
		snapshot := "snapshots/" + strings.Repeat("ab", 32)
		put(snapshot, "readable once the key is put back")
		_, err = r.Delete(t.Context(), nil, always)
		require.ErrorIs(t, err, restic.ErrKeyless)
		put(snapshot, "")

		rehearsal := r
		rehearsal.ReadOnly = true
		_, err = rehearsal.Delete(t.Context(), nil, always)
		require.Error(t, err)

		_, err = r.Delete(t.Context(), nil, always)
		require.NoError(t, err)
		_, err = r.Snapshots(t.Context())
		require.ErrorIs(t, err, restic.ErrNoRepository)
	})
}
