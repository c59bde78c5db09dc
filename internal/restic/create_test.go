package restic_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/restic"
	"orch/internal/restic/restictest"
)

// refuseInitOverKeys makes any restic refuse to create a repository while dir has keys, as 0.18 does (Init in its
// internal/repository/repository.go).
func refuseInitOverKeys(t *testing.T, dir string) {
	program, err := exec.LookPath("restic")
	require.NoError(t, err)
	script := fmt.Sprintf(`#!/bin/sh
for last; do :; done
if [ "$last" = init ] && [ -d %q/keys ]; then
	echo 'Fatal: create key in repository failed: repository already contains keys' >&2
	exit 1
fi
exec %q "$@"
`, dir, program)
	bin := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(bin, "restic"), []byte(script), 0o755))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
}

func TestAnInterruptedCreationIsExplained(t *testing.T) {
	restictest.Need(t)
	s := restictest.NewSFTP(t)
	dir := filepath.Join(s.Dir, "repository")
	r := restic.Repository{URL: s.URL + "/repository", Password: password, Access: s.Access, CacheDir: t.TempDir()}
	refuseInitOverKeys(t, dir)
	left := emptyRepository(t)
	delete(left, "config")
	fill(t, dir, left)

	err := r.Reach(t.Context())
	require.ErrorIs(t, err, restic.ErrDamaged, "the test of a target relies on that")
	require.ErrorContains(t, err, "it has a key but no config")
	require.ErrorContains(t, err, "move the folder "+r.URL+" away")
	require.Equal(t, left, filesIn(t, dir))

	require.NoError(t, os.Rename(dir, dir+".old"))
	require.NoError(t, r.Reach(t.Context()))
}
