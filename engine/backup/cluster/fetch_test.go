package cluster

import (
	"context"
	"encoding/pem"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/image/layerfile"
	"orch/internal/restic"
	"orch/internal/restic/restictest"
)

// The server has a private CA, so the key file must bring back a certificate as well as the credentials.
func TestFetchFromS3(t *testing.T) {
	restictest.Need(t)
	s3 := restictest.NewS3(t, nil)
	server := httptest.NewTLSServer(s3)
	t.Cleanup(server.Close)
	saved := restic.KeyFile{URL: "s3:" + server.URL + "/backups/prod", Key: restic.NewKey(), Access: s3.Access}
	saved.Access.CA = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	r := newRigAt(t, saved)
	r.Link = func(_ context.Context, _ []*api.Image, to *layerfile.Store) ([]string, error) {
		require.NoError(t, os.Mkdir(to.Dir, 0o700))
		return nil, os.WriteFile(filepath.Join(to.Dir, "layer"), []byte("content"), 0o600)
	}
	r.lead()
	work := r.work(&api.BackupRun{Id: "1", Kind: api.RunBackup})
	require.Empty(t, work.Error)

	fetch := func(change func(*restic.KeyFile)) (Folder, error) {
		key, err := restic.ParseKeyFile(saved.Text())
		require.NoError(t, err)
		change(&key)
		return Fetch(t.Context(), key.Repository(api.RepositoryPath(api.ClusterSubject)), Wanted{}, t.TempDir())
	}
	folder, err := fetch(func(*restic.KeyFile) {})
	require.NoError(t, err)
	header, s, err := folder.ReadState()
	require.NoError(t, err)
	require.Equal(t, work.Index, s.View().Index())
	require.Equal(t, r.Key[:], header.DataKey)
	require.FileExists(t, filepath.Join(folder.Layers().Dir, "layer"))

	for _, c := range []struct {
		change func(*restic.KeyFile)
		want   string
	}{
		{func(k *restic.KeyFile) { k.Key = restic.NewKey() }, "the key doesn't open"},
		{func(k *restic.KeyFile) { k.URL += "uction" }, "there is no backup of a cluster"},
		{func(k *restic.KeyFile) { k.URL = "s3:" + server.URL + "/other" }, "there is no backup of a cluster"},
		{func(k *restic.KeyFile) { k.Access.Env[restic.AccessKeyID] = "REVOKED" }, "set " + restic.AccessKeyID},
	} {
		_, err := fetch(c.change)
		require.ErrorContains(t, err, c.want)
		require.NotContains(t, err.Error(), "orch backup target add", "there is no cluster to run it on")
	}
}

// No cluster is left whose next backup would repair the repository.
func TestFetchDespiteADamagedFile(t *testing.T) {
	restictest.Need(t)
	r := newRig(t)
	r.Link = func(context.Context, []*api.Image, *layerfile.Store) ([]string, error) { return nil, nil }
	r.lead()
	older := r.work(&api.BackupRun{Id: "1", Kind: api.RunBackup})
	require.Empty(t, older.Error)
	repo := r.repo
	fetch := func(w Wanted, isRehearsal bool) error {
		repo.ReadOnly = isRehearsal
		_, err := Fetch(t.Context(), repo, w, t.TempDir())
		return err
	}
	const id = "ee936c4833685b12411c8f6d3347d4d6dc0327cdf2695a1b0d93ae5a56593cd0"

	require.NoError(t, os.WriteFile(filepath.Join(repo.URL, "index", id), nil, 0o600))
	err := fetch(Wanted{}, true)
	require.ErrorContains(t, err, "`orch backup run`")
	require.NotContains(t, err.Error(), "--at")
	require.NoError(t, fetch(Wanted{}, false))

	require.NoError(t, os.WriteFile(filepath.Join(repo.URL, "snapshots", id), nil, 0o600))
	err = fetch(Wanted{}, false)
	require.ErrorAs(t, err, new(ChoiceError))
	require.ErrorContains(t, err, older.Snapshot[:8])
	require.NoError(t, fetch(Wanted{Backup: older.Snapshot[:8]}, true))
}
