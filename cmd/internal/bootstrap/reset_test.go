package bootstrap

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// ownFiles returns a file for each path that the manual lists in the data folder, and what crashes leave there.
func ownFiles(t *testing.T) []string {
	page, err := os.ReadFile("../../../docs/reference/files.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "## Data folder")
	section, _, _ = strings.Cut(section, "\n## ")
	inside := map[string]string{
		"backup/": "runs/file", "process/": "volumes/file", "damaged/": "20260102-150405-1/file",
		"scratch/": strings.Repeat("a", 24) + "/file", "transfer/": strings.Repeat("b", 24) + "/file",
		"layers/": strings.Repeat("c", 64) + ".zst", "snapshots/": "2-17-1767323045000/state.bin",
	}
	files := []string{"keys.json.new", "inside.json.new-ABCDEFGHIJKL", "raft.db.new/raft.db"}
	for _, cell := range regexp.MustCompile("(?m)^\\| `([^|]+)` \\|").FindAllStringSubmatch(section, -1) {
		for path := range strings.SplitSeq(cell[1], "`, `") {
			if strings.HasSuffix(path, "/") {
				path += cmp.Or(inside[path], "file")
			}
			files = append(files, path)
		}
	}
	return files
}

func folderWith(t *testing.T, files []string) string {
	dir := t.TempDir() + "/data"
	for _, name := range files {
		write(t, 0o600, dir+"/"+name, "")
	}
	return dir
}

// resetFolder deletes orch's files in a folder, and returns the warnings.
func resetFolder(t *testing.T, dir string) (warnings string) {
	o := &Options{DataDir: dir, DeleteData: true, Report: func(e Event) { warnings += e.Text }}
	h := &hostRun{run: &run{Options: o}, HostState: onThisMachine(&Host{})}
	require.NoError(t, h.deleteOwnFiles(t.Context()))
	return warnings
}

func TestResetDeletesAFolderThatOnlyOrchUses(t *testing.T) {
	for _, s := range shells(t) {
		dir := folderWith(t, ownFiles(t))
		out, err := exec.Command(s[0], append(s[1:], "-c", dataScript, "orch", dir, "", "true")...).CombinedOutput()
		require.NoError(t, err, s)
		require.Empty(t, string(out), s)
		require.NoDirExists(t, dir, s)
		require.Empty(t, resetFolder(t, dir), "a second reset")
	}
}

func TestResetDeletesTheDefaultFolderWholeUnlessItIsALink(t *testing.T) {
	dir := folderWith(t, []string{"node-id", "from-a-newer-release/file", ".hidden", "-x"})
	link := t.TempDir() + "/orch"
	require.NoError(t, os.Symlink(dir, link))
	require.NoError(t, exec.Command("sh", "-c", dataScript, "orch", link, link).Run())
	require.FileExists(t, dir+"/.hidden")

	require.NoError(t, exec.Command("sh", "-c", dataScript, "orch", dir, dir).Run())
	require.NoDirExists(t, dir)
}

func TestResetKeepsTheFilesOfOthers(t *testing.T) {
	others := []string{"backup/monday.tar", "keys.json.old", "lost+found/1", "my photos/cat.jpg", ".profile"}
	dir := folderWith(t, slices.Concat(ownFiles(t), others))
	want := dir + " stays, because it has files that may not be orch's: backup, keys.json.old, my photos, .profile"
	require.Equal(t, want, resetFolder(t, dir))
	for _, name := range others {
		require.FileExists(t, dir+"/"+name)
	}
	require.NoDirExists(t, dir+"/backup/runs")
}

func TestResetKeepsTheFilesOfOthersUnderItsOwnNames(t *testing.T) {
	others := []string{"snapshots/2026-01-02/disk.img", "scratch/thesis.tex", "transfer/inbox/a", "layers/map.png"}
	dir := folderWith(t, slices.Concat(ownFiles(t), others))
	require.Contains(t, resetFolder(t, dir), "may not be orch's: layers, scratch, snapshots, transfer")
	for _, name := range others {
		require.FileExists(t, dir+"/"+name)
		entries, _ := os.ReadDir(dir + "/" + strings.Split(name, "/")[0])
		require.Len(t, entries, 1, name)
	}
}

func TestResetKeepsAFolderThatOrchNeverUsed(t *testing.T) {
	dir := folderWith(t, []string{"node-id", "raft.db", "snapshots/monday"})
	require.Contains(t, resetFolder(t, dir), "node-id, raft.db, snapshots")
}

func TestResetFollowsNoLinkOutOfTheFolder(t *testing.T) {
	outside := folderWith(t, []string{"cache/file"})
	dir := folderWith(t, []string{"node-id", "keys.json"})
	require.NoError(t, os.Symlink(outside, dir+"/backup"))
	require.NoError(t, os.Symlink(outside, dir+"/layers"))
	resetFolder(t, dir)
	require.FileExists(t, outside+"/cache/file")
}

func TestResetKeepsTheVolumesOfProcessesUntilItIsToDeleteData(t *testing.T) {
	volumes := []string{"process/volumes/shop/data/rows", "process/generations/1/shop/files/photo"}
	for _, isDefault := range []bool{true, false} {
		dir := folderWith(t, slices.Concat([]string{"node-id", "keys.json"}, volumes))
		defaultDir := ""
		if isDefault {
			defaultDir = dir
		}
		reset := func(deletesData string) string {
			out, err := exec.Command("sh", "-c", dataScript, "orch", dir, defaultDir, deletesData).CombinedOutput()
			require.NoError(t, err, "%s", out)
			return string(out)
		}
		for range 2 {
			require.Equal(t, keptVolumes+"\n", reset("false"))
			for _, file := range volumes {
				found, err := filepath.Glob(filepath.Join(dir, keptVolumes, "*", strings.TrimPrefix(file, "process/")))
				require.NoError(t, err)
				require.Len(t, found, 1)
			}
		}
		require.Empty(t, reset("true"))
		require.NoDirExists(t, dir)
	}
}
