package datadir_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/membership/datadir"
)

func create(t *testing.T, dir string, files ...string) {
	t.Helper()
	for _, name := range files {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("mine"), 0o600))
	}
}

// Each path that the manual lists is refused in a folder that orch has never used, and nothing is written there.
func TestANewFolderIsRefusedIfANameIsTaken(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/files.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "## Data folder")
	section, _, _ = strings.Cut(section, "\n## ")
	notOverwritten := []string{"damaged/", "engine.log", "orch.log", "supervisor.pid", "environment", "orch.sock"}
	inside := map[string]string{"backup/": "snapshots/", "process/": "volumes/"}
	for _, cell := range regexp.MustCompile("(?m)^\\| `([^|]+)` \\|").FindAllStringSubmatch(section, -1) {
		for path := range strings.SplitSeq(cell[1], "`, `") {
			if slices.Contains(notOverwritten, path) || path == "raft.db" { // a log is refused for its format
				continue
			}
			if strings.HasSuffix(path, "/") {
				path += inside[path] + "monday"
			}
			dir := t.TempDir()
			create(t, dir, path)
			_, err := datadir.Open(dir)
			require.ErrorContains(t, err, "it already contains "+strings.Split(path, "/")[0], path)
			entries, _ := os.ReadDir(dir)
			require.Len(t, entries, 1, path)
		}
	}
}

func TestANewFolderMayHaveOtherFilesAndEmptyDisks(t *testing.T) {
	dir := t.TempDir()
	create(t, dir, "photos/cat.jpg", "backup/monday.tar", "layers/lost+found/1", "engine.log", "environment")
	require.NoError(t, os.Mkdir(dir+"/scratch", 0o700))
	open(t, dir).Close()
}

func TestAFolderInUseKeepsTheFilesOfOthers(t *testing.T) {
	own := []string{
		"snapshots/2-17-1767323045000/meta.json", "snapshots/2-17-1767323045000/state.bin",
		"snapshots/2-30-1767323046000.tmp/state.bin", "layers/" + strings.Repeat("a", 64) + ".zst", "layers/backup/x",
	}
	others := []string{"snapshots/monday.img", "snapshots/2026-01-02/disk.img", "layers/map.png"}
	removals := []func(*datadir.Folder) error{(*datadir.Folder).Leave, (*datadir.Folder).RemoveLogAndLayers}
	for _, remove := range removals {
		dir := t.TempDir()
		open(t, dir).Close()
		create(t, dir, slices.Concat(own, others)...)
		f := open(t, dir)
		require.NoError(t, remove(f))
		f.Close()
		for _, name := range own {
			require.NoFileExists(t, filepath.Join(dir, name))
		}
		require.NoDirExists(t, dir+"/snapshots/2-17-1767323045000")
		for _, name := range others {
			require.FileExists(t, filepath.Join(dir, name))
		}
	}
}
