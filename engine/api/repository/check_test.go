package repository_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/internal/restic"
	"orch/internal/restic/restictest"
)

// backUp saves some content, with a check that knows of the given intact backups.
func backUp(t *testing.T, repo restic.Repository, content string, intact ...string) *api.BackupWork {
	t.Helper()
	run := &api.BackupRun{RepositoryCheck: &api.RepositoryCheck{Whole: intact}}
	work, err := repository.WithCheck(t.Context(), repo, run, func() (*api.BackupWork, error) {
		summary, err := repo.BackupStream(t.Context(), "dump", func(w io.Writer) error {
			_, err := io.WriteString(w, content)
			return err
		}, restic.BackupOptions{})
		return &api.BackupWork{Snapshot: summary.ID}, err
	})
	require.NoError(t, err)
	return work
}

func TestARunWithoutACheckOnlyBacksUp(t *testing.T) {
	result, failure := &api.BackupWork{}, errors.New("the dump has failed")
	work, err := repository.WithCheck(t.Context(), restic.Repository{URL: t.TempDir()}, &api.BackupRun{},
		func() (*api.BackupWork, error) { return result, failure })
	require.Same(t, result, work)
	require.Equal(t, failure, err)
}

func TestWithCheck(t *testing.T) {
	restictest.Need(t)
	original := restic.Repository{URL: filepath.Join(t.TempDir(), "repository"), Password: "password"}
	old := backUp(t, original, "old").Snapshot // a missing repository is no obstacle
	shortID := old[:8]
	onCopy := func(name string, test func(*testing.T, restic.Repository)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			repo := original
			repo.URL = t.TempDir()
			require.NoError(t, os.CopyFS(repo.URL, os.DirFS(original.URL)))
			test(t, repo)
		})
	}

	onCopy("an intact repository adds no findings", func(t *testing.T, repo restic.Repository) {
		work := backUp(t, repo, "new", shortID)
		require.Nil(t, work.Damage)
		require.Empty(t, work.Remaining)
	})
	onCopy("a lost backup lists the remaining ones", func(t *testing.T, repo restic.Repository) {
		work := backUp(t, repo, "new", shortID, "00000000")
		require.Equal(t, []string{old, work.Snapshot}, work.Remaining)
	})
	onCopy("lost data breaks the old backup", func(t *testing.T, repo restic.Repository) {
		packs, err := filepath.Glob(filepath.Join(repo.URL, "data/*/*"))
		require.NoError(t, err)
		for _, pack := range packs {
			require.NoError(t, os.Remove(pack))
		}
		damage := backUp(t, repo, "new", shortID).Damage
		require.NotEmpty(t, damage.GetFound())
		require.Equal(t, []string{shortID}, damage.Broken)
	})
	onCopy("a failed backup names the corrupt files", func(t *testing.T, repo restic.Repository) {
		file := "snapshots/" + old
		require.NoError(t, os.WriteFile(filepath.Join(repo.URL, file), make([]byte, 200), 0o600))
		run := &api.BackupRun{RepositoryCheck: &api.RepositoryCheck{Part: 1, Parts: 1}}
		failure := errors.New("the backup has failed")
		_, err := repository.WithCheck(t.Context(), repo, run, func() (*api.BackupWork, error) { return nil, failure })
		require.ErrorIs(t, err, failure)
		require.ErrorContains(t, err, "move these corrupt files out of "+repo.URL+": "+file)
	})
	onCopy("a failed check prevents the backup", func(t *testing.T, repo restic.Repository) {
		repo.Password = "mistyped"
		run := &api.BackupRun{RepositoryCheck: &api.RepositoryCheck{}}
		_, err := repository.WithCheck(t.Context(), repo, run, func() (*api.BackupWork, error) {
			t.Error("the backup has run")
			return &api.BackupWork{}, nil
		})
		require.ErrorIs(t, err, restic.ErrWrongPassword)
	})
}
