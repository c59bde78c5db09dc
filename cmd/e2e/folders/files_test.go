package folders

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// files has contents by their paths.
type files map[string]string

// readFiles returns the files below a folder, which may be missing.
func readFiles(t *rapid.T, dir string) files {
	all := files{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(filepath.Join(dir, name))
		all[name] = string(content)
		return err
	})
	if !errors.Is(err, fs.ErrNotExist) {
		require.NoError(t, err)
	}
	return all
}

func writeFile(t *rapid.T, dir, name, content string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
}

const database = "db/app.db"

func isOfDatabase(name string) bool { return strings.HasPrefix(name, database) }

// sqlite runs statements on the database in a folder, and returns their output.
func sqlite(t *rapid.T, dir string, statements ...string) string {
	require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, database)), 0o755))
	args := append([]string{"-bail", filepath.Join(dir, database), "pragma synchronous = off"}, statements...)
	out, err := exec.CommandContext(t.Context(), "sqlite3", args...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return string(out)
}

// insertRow adds a row that fills several pages. It may leave that in the write-ahead log, as a running program does.
func insertRow(t *rapid.T, dir, row string) {
	keepsLog := rapid.SampledFrom([]string{"on", "off"}).Draw(t, "keeps its log")
	sqlite(t, dir, ".dbconfig no_ckpt_on_close "+keepsLog, "pragma journal_mode = wal",
		"create table if not exists notes(name primary key, body)",
		"insert into notes values ('"+row+"', zeroblob(9000))")
}

// databaseRows checks a copy of the database among some files, and returns its rows.
func databaseRows(t *rapid.T, scratch string, all files) []string {
	require.NoError(t, os.RemoveAll(scratch))
	for name, content := range all {
		if isOfDatabase(name) {
			writeFile(t, scratch, name, content)
		}
	}
	lines := strings.Fields(sqlite(t, scratch, "pragma integrity_check", "select name from notes"))
	require.Equal(t, "ok", lines[0], "%v", lines)
	return lines[1:]
}
