package folders

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"orch/agent/runtime/projectfolder"
	"orch/agent/runtime/taskfiles"
	"orch/engine/api"
	"orch/internal/testneed"
)

var (
	trackedNames = []string{"a.conf", "b.conf", "db/db.conf", "sites/a.conf", "sites/b.conf", "uploads/logo.png"}
	ignoredNames = []string{"local.conf", "uploads/1.png", "uploads/2.png"}
	anyNames     = slices.Concat(trackedNames, ignoredNames, []string{"log", "cache/page", "uploads/3.png"})
)

// history is a project, its cluster and its volume, with what a user would remember of them.
type history struct {
	dir     string
	cluster *cluster
	folder  projectfolder.Folder
	clock   time.Time

	tracked      files           // all that CI has; the laptop also has the files in laptopDir
	deletedInGit map[string]bool // and not added again

	ofTasks      files           // what tasks have written, and not deleted
	touched      map[string]bool // the paths that tasks have ever written or deleted
	rows         []string        // that tasks have committed
	served       map[uint64]files
	givenUp      map[string]bool // the paths that a deletion in Git or a rollback has taken out of the stack
	takenAway    files           // what deliveries have deleted
	wasRenamed   map[string]bool // the paths whose deletion has waited for a new file
	hasMoved     bool
	lastDeclared files
}

// TestMain draws fewer cases unless -rapid.checks is given, because each one starts sqlite3 dozens of times.
func TestMain(m *testing.M) {
	if err := flag.Set("rapid.checks", "25"); err != nil {
		panic(err)
	}
	m.Run()
}

func TestAProjectsFolderKeepsItsData(t *testing.T) {
	testneed.Time(t)
	testneed.Programs(t, "sqlite3")
	top := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		h := newHistory(t, top)
		t.Repeat(map[string]func(*rapid.T){
			"commit":        h.commit,
			"use on laptop": h.useOnLaptop,
			"use in a task": h.useInTask,
			"deploy":        h.deploy,
			"roll back":     h.rollBack,
			"restart":       h.restart,
		})
	})
}

func newHistory(t *rapid.T, top string) *history {
	h := &history{
		dir: filepath.Join(top, "case"), cluster: newCluster(t), clock: time.Unix(0, 0),
		tracked: files{"index.conf": "index"}, deletedInGit: map[string]bool{}, ofTasks: files{},
		touched: map[string]bool{}, served: map[uint64]files{}, givenUp: map[string]bool{}, takenAway: files{},
		wasRenamed: map[string]bool{},
	}
	require.NoError(t, os.RemoveAll(h.dir))
	require.NoError(t, os.MkdirAll(h.volumeDir(), 0o755))
	root, err := os.OpenRoot(h.volumeDir())
	require.NoError(t, err)
	t.Cleanup(func() { root.Close() })
	h.folder = projectfolder.Folder{Root: root, StateDir: filepath.Join(h.dir, "state")}

	for range 3 {
		h.commit(t)
		h.useOnLaptop(t)
	}
	h.cluster.deploy(t, h.drawCheckout(t), nil)
	_, vol := h.cluster.assigned()
	require.NoError(t, taskfiles.WriteVolume(h.volumeDir(), vol, os.Geteuid(), os.Getegid()))
	h.startTask(t, false)
	return h
}

func (h *history) volumeDir() string { return filepath.Join(h.dir, "volume") }
func (h *history) laptopDir() string { return filepath.Join(h.dir, "laptop") }

func isSetting(name string) bool { return strings.HasSuffix(name, ".conf") }

// newContent returns content that no file has had yet.
func (h *history) newContent(name string) string {
	h.clock = h.clock.Add(time.Second)
	if strings.HasSuffix(name, ".png") {
		return fmt.Sprint("\x00", h.clock.Unix())
	}
	return fmt.Sprint("v", h.clock.Unix())
}

func drawUse(t *rapid.T) string {
	return rapid.SampledFrom([]string{"insert", "write", "delete"}).Draw(t, "use")
}

func (h *history) commit(t *rapid.T) {
	name := rapid.SampledFrom(trackedNames).Draw(t, "tracked file")
	if h.tracked[name] != "" && rapid.Bool().Draw(t, "deletes") {
		delete(h.tracked, name)
		h.deletedInGit[name] = true
		return
	}
	h.tracked[name] = h.newContent(name)
	delete(h.deletedInGit, name)
}

func (h *history) useOnLaptop(t *rapid.T) {
	name := rapid.SampledFrom(ignoredNames).Draw(t, "ignored file")
	switch drawUse(t) {
	case "insert":
		insertRow(t, h.laptopDir(), h.newContent(database))
	case "write":
		writeFile(t, h.laptopDir(), name, h.newContent(name))
	case "delete":
		require.NoError(t, os.RemoveAll(filepath.Join(h.laptopDir(), name)))
	}
}

func (h *history) useInTask(t *rapid.T) {
	before := readFiles(t, h.volumeDir())
	name := rapid.SampledFrom(anyNames).Draw(t, "file")
	switch drawUse(t) {
	case "insert":
		row := h.newContent(database)
		insertRow(t, h.volumeDir(), row)
		h.rows = append(h.rows, row)
	case "write":
		writeFile(t, h.volumeDir(), name, h.newContent(name))
	case "delete":
		require.NoError(t, h.folder.Root.RemoveAll(name))
	}
	after := readFiles(t, h.volumeDir())
	for name, content := range after {
		if content != before[name] {
			h.touched[name] = true
			h.ofTasks[name] = content
		}
	}
	for name := range before {
		if after[name] == "" {
			h.touched[name] = true
			delete(h.ofTasks, name)
		}
	}
}

func (h *history) drawCheckout(t *rapid.T) files {
	checkout := maps.Clone(h.tracked)
	if rapid.Bool().Draw(t, "from the laptop") {
		maps.Copy(checkout, readFiles(t, h.laptopDir()))
	}
	return checkout
}

func (h *history) deploy(t *rapid.T) {
	checkout := h.drawCheckout(t)
	h.cluster.deploy(t, checkout, h.deletedInGit)
	for name := range checkout {
		delete(h.givenUp, name)
	}
	maps.Copy(h.givenUp, h.deletedInGit)
	before := readFiles(t, h.volumeDir())
	after, held := h.startTask(t, false)

	for name, content := range checkout {
		if h.touched[name] || after[name] == content {
			continue
		}
		require.Contains(t, held, name, "what hasn't arrived is named")
		require.NotEmpty(t, h.touched, "everything arrives until a task writes")
		require.False(t, isSetting(name) && before[name] != "", "the edit of %s hasn't arrived", name)
	}
	for name := range h.deletedInGit {
		if isSetting(name) && !h.touched[name] && !h.wasRenamed[name] {
			require.NotContains(t, after, name, "a deletion in Git arrives")
		}
	}
}

func (h *history) rollBack(t *rapid.T) {
	releases := h.cluster.View().Releases("s")
	number := releases[rapid.IntRange(0, len(releases)-1).Draw(t, "release")].Number
	served := h.served[number]
	h.cluster.rollBack(t, number)
	after, held := h.startTask(t, true)

	if len(h.touched) == 0 {
		require.Equal(t, served, after)
	}
	for name, content := range served {
		if h.touched[name] || !isSetting(name) || after[name] == content {
			continue
		}
		// A volume's new node doesn't know what was deleted, so to that node, the file is a new one.
		require.True(t, h.hasMoved, "the rollback hasn't brought %s back", name)
		require.Contains(t, held, name)
	}
}

func (h *history) restart(t *rapid.T) {
	if rapid.IntRange(0, 3).Draw(t, "node") == 3 {
		require.NoError(t, os.RemoveAll(h.folder.StateDir))
		h.hasMoved = true
		h.forgetOldHolds(t)
	}
	h.startTask(t, false)
}

// forgetOldHolds applies the limit that docs/reference/compose.md states for a move: a change that was held back before
// the oldest release that is kept looks like a task's change, as no release shows that the project has made it.
func (h *history) forgetOldHolds(t *rapid.T) {
	_, vol := h.cluster.assigned()
	versions := map[string]int{}
	for _, f := range vol.FileVersions {
		versions[f.Path]++
	}
	actual := readFiles(t, h.volumeDir())
	for _, f := range vol.Files {
		if versions[f.Path] == 1 && actual[f.Path] != string(f.Content) {
			h.touched[f.Path] = true
		}
	}
}

// startTask delivers the current release, and checks what must hold for every delivery.
func (h *history) startTask(t *rapid.T, isRollback bool) (files, projectfolder.Held) {
	release, vol := h.cluster.assigned()
	declared := files{}
	for _, f := range vol.Files {
		declared[f.Path] = string(f.Content)
	}
	for name := range h.lastDeclared {
		if isRollback && declared[name] == "" {
			h.givenUp[name] = true
		}
	}
	h.lastDeclared = declared

	before := readFiles(t, h.volumeDir())
	h.clock = h.clock.Add(time.Second)
	held, err := h.folder.Deliver(projectfolder.Request{Volume: vol}, h.clock)
	require.NoError(t, err)
	after := readFiles(t, h.volumeDir())
	h.served[release] = maps.Clone(after)
	for name := range after {
		if declared[name] == "" && held[name] == api.HoldReason_HOLD_REASON_WAITING {
			h.wasRenamed[name] = true
		}
		if declared[name] == "" && h.wasRenamed[name] {
			delete(h.served[release], name) // it only stood in for a file that was named as held back
		}
	}
	if !maps.Equal(before, after) {
		h.checkData(t, before, after)
		h.checkReplaced(t, before, after)
	}
	return after, held
}

func (h *history) checkData(t *rapid.T, before, after files) {
	for written, content := range h.ofTasks {
		require.True(t, after[written] == content, "what a task wrote to %s is lost", written)
		for name := range after {
			isAdded := before[name] == "" && path.Dir(name) == path.Dir(written)
			comesBack := isSetting(name) && h.takenAway[name] != ""
			require.False(t, isAdded && !comesBack, "%s was added beside %s", name, written)
		}
	}
	if after[database] != "" || len(h.rows) > 0 {
		require.Subset(t, databaseRows(t, filepath.Join(h.dir, "copy"), after), h.rows)
	}
}

func (h *history) checkReplaced(t *rapid.T, before, after files) {
	trash := slices.Collect(maps.Values(readFiles(t, h.folder.TrashDir())))
	for name, content := range before {
		if after[name] != content {
			require.True(t, slices.Contains(trash, content), "%s is not in the trash", name)
		}
		if after[name] == "" {
			goesWithItsDatabase := name != database && isOfDatabase(name) && before[database] != after[database]
			require.True(t, h.givenUp[name] || goesWithItsDatabase, "%s was only missing from a checkout", name)
			h.takenAway[name] = content
		}
	}
}
