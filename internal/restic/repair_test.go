package restic_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/restic"
)

func rewrite(change func([]byte) []byte) func(string) error {
	return func(path string) error {
		b, _ := os.ReadFile(path)
		os.Remove(path)
		return os.WriteFile(path, change(b), 0o600)
	}
}

var (
	flip  = rewrite(func(b []byte) []byte { b[20] ^= 1; return b })
	empty = rewrite(func([]byte) []byte { return nil })
	cut   = rewrite(func(b []byte) []byte { return b[:20] })
)

// fileOf returns the data, tree, index or snapshot of a repository that has one backup of 100 kB.
func fileOf(r restic.Repository, kind string) string {
	files := map[string]string{"index": glob(r, "index/*")[0], "snapshot": glob(r, "snapshots/*")[0]}
	for _, pack := range glob(r, "data/*/*") {
		info, _ := os.Stat(pack)
		files[map[bool]string{true: "data", false: "tree"}[info.Size() > 50_000]] = pack
	}
	return files[kind]
}

func TestABackupAfterARepairIsWhole(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func(string) error{
		"data lost": os.Remove, "data cut": cut, "data changed": flip, "tree lost": os.Remove, "tree changed": flip,
		"index lost": os.Remove, "index changed": flip, "snapshot changed": flip,
		"index emptied": empty, "snapshot emptied": empty, // the node's cache still has these
	} {
		t.Run(name, func(t *testing.T) {
			r, files := local(t), map[string]string{"sub/large": string(random(100_000))}
			dir := folder(t, files)
			old, err := r.Backup(t.Context(), dir, restic.BackupOptions{})
			require.NoError(t, err)
			kind, how, _ := strings.Cut(name, " ")
			file := fileOf(r, kind)
			require.NoError(t, damage(file))

			c := restic.Check{Whole: []string{old.ID[:8]}}
			if how == "changed" {
				c.Part, c.Parts = 1, 1
			}
			repair := func() restic.Damage {
				d, err := r.Repair(t.Context(), c)
				require.NoError(t, err)
				return d
			}
			d := repair()
			require.NotEmpty(t, d.Found)
			version, _ := restic.Version(t.Context())
			if kind == "snapshot" || how == "changed" && kind != "index" && version < "0.17" {
				path, _ := filepath.Rel(r.URL, file)
				c.Corrupt = []string{path}
				require.Equal(t, c.Corrupt, d.Corrupt)
				require.Equal(t, c.Corrupt, repair().Corrupt)
				require.NoError(t, os.Remove(file))
				d = repair()
			}
			require.Empty(t, d.Corrupt)

			s, err := r.Backup(t.Context(), dir, restic.BackupOptions{Parent: old.ID})
			require.NoError(t, err)
			require.Equal(t, files, restored(t, r, s.ID))
			require.Empty(t, repair().Found, "the old backup is whole again, too")
			require.LessOrEqual(t, len(glob(r, "snapshots/*")), 2)
		})
	}
}

func TestABackupThatStaysBroken(t *testing.T) {
	r := local(t)
	old := backUp(t, r, map[string]string{"connection refused": string(random(100_000))}).ID
	require.NoError(t, os.Remove(fileOf(r, "data")))
	kept, expired := backUp(t, r, someFiles).ID, backUp(t, r, someFiles).ID
	isNews := func(c restic.Check) bool {
		d, err := r.Repair(t.Context(), c)
		require.NoError(t, err)
		return d.Found != ""
	}
	require.True(t, isNews(restic.Check{}))
	require.True(t, isNews(restic.Check{Whole: []string{kept, old}}))
	require.False(t, isNews(restic.Check{Whole: []string{kept}, Part: 1, Parts: 1}))
	require.ErrorContains(t, r.Forget(t.Context(), []string{expired}), "the backups ["+old[:8]+"] lack data")
	require.NoError(t, r.Forget(t.Context(), []string{expired, old}))
}

func TestARestoreRepairsTheIndex(t *testing.T) {
	r := local(t)
	r.RepairsIndex = true
	s, err := r.BackupStream(t.Context(), restic.DumpName, writes([]byte("rows")), restic.BackupOptions{})
	require.NoError(t, err)
	for _, damage := range []func(string) error{flip, os.Remove} {
		require.NoError(t, damage(fileOf(r, "index")))
		var dump strings.Builder
		require.NoError(t, r.Dump(t.Context(), s.ID, restic.DumpName, &dump))
		require.Equal(t, "rows", dump.String())
	}
}
