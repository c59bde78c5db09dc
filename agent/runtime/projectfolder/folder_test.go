package projectfolder_test

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/runtime/projectfolder"
	"orch/agent/runtime/taskfiles"
	"orch/agent/runtime/volumefiles"
	"orch/engine/api"
	"orch/engine/spec"
)

// Tests write files as "PATH=CONTENT ...". In CONTENT, # is a zero byte and + a space, and a leading @ makes a link.
// "PATH/" is an empty folder.
var (
	unescape = strings.NewReplacer("#", "\x00", "+", " ")
	escape   = strings.NewReplacer("\x00", "#", " ", "+")
)

func project(files string) *api.VolumeSpec {
	v := &api.VolumeSpec{DeliversEdits: true}
	for file := range strings.FieldsSeq(files) {
		if name, isFolder := strings.CutSuffix(file, "/"); isFolder {
			v.Files = append(v.Files, &api.FileRef{Path: name, IsFolder: true})
			continue
		}
		name, content, _ := strings.Cut(file, "=")
		content, isLink := strings.CutPrefix(unescape.Replace(content), "@")
		v.Files = append(v.Files, &api.FileRef{
			Path: name, Mode: 0o644, Content: []byte(content), IsLink: isLink,
			Digest: volumefiles.Digest(strings.NewReader(content)),
		})
	}
	return v
}

// node has one copy of a volume, and the releases of its stack.
type node struct {
	*testing.T
	projectfolder.Folder
	releases []*api.Release
	now      time.Time
}

// newNode returns a node whose volume has some files, and no record.
func newNode(t *testing.T, files string) *node {
	root, err := os.OpenRoot(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { root.Close() })
	n := &node{T: t, Folder: projectfolder.Folder{Root: root, StateDir: t.TempDir()}, now: time.Now()}
	n.tasksLeave(files)
	return n
}

func deployedNode(t *testing.T, files string) *node {
	n := newNode(t, files)
	require.Empty(t, n.deploy(files))
	return n
}

// tasksLeave replaces the volume's content.
func (n *node) tasksLeave(files string) {
	entries, err := os.ReadDir(n.Root.Name())
	require.NoError(n, err)
	for _, e := range entries {
		require.NoError(n, n.Root.RemoveAll(e.Name()))
	}
	require.NoError(n, taskfiles.WriteVolume(n.Root.Name(), project(files), os.Geteuid(), os.Getegid()))
}

// release adds a release, and returns the request of its tasks.
func (n *node) release(files string) projectfolder.Request {
	v := project(files)
	v.FileVersions = spec.FileVersions(v, n.releases...)
	n.releases = append(n.releases, &api.Release{Spec: &api.StackSpec{Volumes: []*api.VolumeSpec{v}}})
	return projectfolder.Request{Volume: v}
}

// deliver returns what is held back, as "PATH:REASON ...".
func (n *node) deliver(req projectfolder.Request) string {
	n.now = n.now.Add(time.Minute)
	held, err := n.Deliver(req, n.now)
	require.NoError(n, err)
	return describe(held)
}

func (n *node) deploy(files string) string { return n.deliver(n.release(files)) }

func describe(held projectfolder.Held) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(held)) {
		all = append(all, name+":"+strings.TrimPrefix(held[name].String(), "HOLD_REASON_"))
	}
	return strings.Join(all, " ")
}

func listing(t *testing.T, dir string) string {
	var all []string
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		if target, err := os.Readlink(filepath.Join(dir, name)); err == nil {
			all = append(all, name+"=@"+target)
		} else if content, err := os.ReadFile(filepath.Join(dir, name)); err == nil {
			all = append(all, name+"="+escape.Replace(string(content)))
		}
		return err
	}))
	return strings.Join(all, " ")
}

func (n *node) requireFiles(want string) {
	n.Helper()
	require.Equal(n, want, listing(n.T, n.Root.Name()))
}

func TestRule(t *testing.T) {
	for name, c := range map[string]struct{ was, has, next, want, held string }{
		"edited":                     {"a=1", "a=1 own=x", "a=2", "a=2 own=x", ""},
		"changed by a task":          {"a=1 b=1", "a=x b=1", "a=1 b=2", "a=x b=2", ""},
		"deleted by a task":          {"a=1 b=1", "b=1", "a=1 b=2", "b=2", ""},
		"changed by both":            {"a=1 b=1", "a=x b=1", "a=2 b=2", "a=x b=2", "a:CONFLICT"},
		"edited, and a task deleted": {"a=1", "", "a=2", "", "a:CONFLICT"},
		"added":                      {"a=1", "a=1", "a=1 d/e/f=2", "a=1 d/e/f=2", ""},
		"added by both":              {"a=1", "a=1 b=x", "a=1 b=2", "a=1 b=x", "b:CONFLICT"},
		"added to data":              {"a=1", "a=1 own=x", "a=1 b=2 d/c=2", "a=1 own=x", "b:NEW_FILE d/c:NEW_FILE"},
		"added to a task's folder":   {"a=1", "a=1 d/own=x", "a=1 d/b=2", "a=1 d/own=x", "d/b:NEW_FILE"},
		"added above data":           {"a=1", "a=1 d/own=x", "a=1 b=2", "a=1 b=2 d/own=x", ""},
		"added below data":           {"d/a=1", "d/a=1 own=x", "d/a=1 d/b=2", "d/a=1 d/b=2 own=x", ""},
		"removed":                    {"a=1 d/b=1", "a=1 d/b=1 d/own=x", "a=1", "a=1 d/own=x", ""},
		"removed, and a task wrote":  {"a=1 b=1", "a=1 b=x", "a=1", "a=1 b=x", "b:CONFLICT"},
		"file becomes folder":        {"a=1", "a=1", "a/b=1", "a/b=1", ""},
		"folder becomes file":        {"a/b=1", "a/b=1", "a=1", "a=1", ""},
		"renamed in data":            {"a=1", "a=1 own=x", "b=1", "a=1 own=x", "a:WAITING b:NEW_FILE"},
		"renamed to a task's file":   {"a=1", "a=1 b=x", "b=1", "a=1 b=x", "a:WAITING b:CONFLICT"},
		"still included":             {"a=1 b=a", "a=1 b=a+x", "b=2", "a=1 b=a+x", "a:WAITING b:CONFLICT"},
		"link":                       {"a=@b", "a=@b", "a=@c", "a=@c", ""},
		"picture":                    {"a=#1", "a=#1", "a=#2 b=#2", "a=#2 b=#2", ""},
		"the laptop's log":           {"db=#1", "db=#x", "db=#1 db-wal=#2", "db=#x", "db-wal:DATA"},
		"the laptop's empty log":     {"db=#1", "db=#x", "db=#1 db-wal=", "db=#x", "db-wal:DATA"},
		"the laptop's database":      {"c=1 db=#1", "c=1 db=#1 wal=#x", "c=2 db=#2", "c=2 db=#1 wal=#x", "db:DATA"},
		"a list of data files": {
			"1.rdb=#1 list=1.rdb", "1.rdb=#1 list=1.rdb own=x", "2.rdb=#2 list=2.rdb",
			"1.rdb=#1 list=1.rdb own=x", "1.rdb:DATA 2.rdb:DATA list:DATA",
		},
		"an import of a new module": {
			"a.py=1", "a.py=1 log=x", "a.py=import+b b.py=2", "a.py=1 log=x", "a.py:WAITING b.py:NEW_FILE",
		},
	} {
		t.Run(name, func(t *testing.T) {
			for _, history := range []string{"deployed", "moved", "upgraded from 0.2.0"} {
				t.Log(history)
				n := deployedNode(t, c.was)
				n.tasksLeave(c.has)
				if history == "upgraded from 0.2.0" {
					n.LegacyBase = n.Delivered()
				}
				if history != "deployed" {
					n.StateDir = t.TempDir()
					require.Empty(t, n.deploy(c.was))
				}

				next := n.release(c.next)
				plan, err := n.Preview(next)
				require.NoError(t, err)
				require.Equal(t, c.held, describe(plan.Held))
				n.requireFiles(c.has)
				for range 2 {
					require.Equal(t, c.held, n.deliver(next))
					n.requireFiles(c.want)
				}
				require.Empty(t, n.deploy(c.was))
				n.requireFiles(c.has)
			}
		})
	}
}

func TestARollbackUndoesAReleaseThatHasLeftALog(t *testing.T) {
	n := deployedNode(t, "good=1")
	n.deploy("good=2")
	n.deploy("bad=1")
	n.tasksLeave("bad=1 log=x")
	require.Empty(t, n.deploy("good=1"))
	n.requireFiles("good=1 log=x")
}

func TestAFolderThatComesBackBesideDataGetsItsNewFilesAtOnce(t *testing.T) {
	n := deployedNode(t, "a=1 dir/b=1")
	n.deploy("a=1")
	n.tasksLeave("a=1 log=x")
	require.Empty(t, n.deploy("a=1 dir/b=1 dir/new=#1"))
	n.requireFiles("a=1 dir/b=1 dir/new=#1 log=x")
}

func TestARunningTaskGetsRidOfAFailedReleasesFiles(t *testing.T) {
	n := newNode(t, "a=1")
	first := n.release("a=1")
	n.deliver(first)
	n.deploy("a=2 bad=1")
	first.IsRunning = true
	require.Empty(t, n.deliver(first))
	n.requireFiles("a=1")
}

func TestAStackThatIsDeployedAgainDeletesNothing(t *testing.T) {
	n := deployedNode(t, "a=1 photo=#1")
	n.releases = nil
	again := n.release("a=2")
	require.Equal(t, "photo:LEFT_OVER", n.deliver(again))
	again.IsRunning = true
	n.deliver(again)
	n.requireFiles("a=2 photo=#1")
}

func TestARollbackKeepsWhatTheProjectHasTakenFromATask(t *testing.T) {
	n := deployedNode(t, "a=1")
	n.tasksLeave("a=x own=x")
	require.Empty(t, n.deploy("a=x own=x"))
	require.Equal(t, "a:CONFLICT own:LEFT_OVER", n.deploy("a=1"))
	n.requireFiles("a=x own=x")

	require.Empty(t, n.deploy("a=2 own=2"))
	n.requireFiles("a=2 own=2")
}

func TestADatabaseIsNeverNamedAsLeftOver(t *testing.T) {
	n := deployedNode(t, "a=1 db=#1 wal=#1")
	n.tasksLeave("a=1 db=#1 wal=#x")
	n.releases = nil
	require.Empty(t, n.deploy("a=1"))
	n.requireFiles("a=1 db=#1 wal=#x")
}

func TestADeletionThatLeavesATasksFileIsNamedOnce(t *testing.T) {
	n := deployedNode(t, "a=1")
	n.tasksLeave("a=1 log=x own=x")
	n.deploy("a=1 own=x")
	for _, want := range []string{"own:LEFT_OVER", ""} {
		next := n.release("a=1")
		plan, err := n.Preview(next)
		require.NoError(t, err)
		require.Equal(t, want, describe(plan.Held))
		n.deliver(next)
		n.requireFiles("a=1 log=x own=x")
	}
}

func TestALargeDatabaseIsNoConflict(t *testing.T) {
	n := deployedNode(t, "a=1 db=#1")
	require.NoError(t, os.Truncate(filepath.Join(n.Root.Name(), "db"), 1<<30))
	require.Equal(t, "db:DATA", n.deploy("a=1"))
}

func TestAPlanNamesWhatKeepsNewFilesOut(t *testing.T) {
	n := deployedNode(t, "a/1=1 b/1=1 c/1=1")
	n.tasksLeave("a/1=x b/1=1 b/log=x")
	plan, err := n.Preview(n.release("a/1=1 b/1=1 b/2=2 b/sub/3=3 c/1=1 c/2=2"))
	require.NoError(t, err)
	require.Equal(t, []string{"b/log", "c/1"}, plan.Causes)
}

func TestARenameIsCompletedOnceItsNewFileIsDelivered(t *testing.T) {
	const first, renamed = "a.py=1 main.py=import+a", "b.py=1 main.py=import+b"
	n := deployedNode(t, first)
	n.tasksLeave(first + " own=x")
	n.deploy(renamed)
	n.requireFiles(first + " own=x")
	n.deploy(first)

	n.tasksLeave(first + " own=x b.py=1")
	require.Empty(t, n.deploy(renamed))
	n.requireFiles(renamed + " own=x")
	require.Empty(t, n.deploy(first))
	n.requireFiles(first + " own=x")
}

func TestAFileDoesNotReplaceAFolderWithData(t *testing.T) {
	n := deployedNode(t, "d/a=1")
	n.tasksLeave("d/a=1 d/own=x")
	next := n.release("d=1")
	plan, err := n.Preview(next)
	require.NoError(t, err)
	require.Equal(t, "d:CONFLICT", describe(plan.Held))
	require.Equal(t, "d:CONFLICT", n.deliver(next))
}

func TestADownloadedDatabaseStaysData(t *testing.T) {
	n := deployedNode(t, "db=#1")
	n.tasksLeave("db=#x")
	require.Empty(t, n.deploy("db=#x"))
	require.Equal(t, "db:DATA", n.deploy("db=#2"))
}

func TestAFileThatAnOperatorHasDeliveredFollowsTheProject(t *testing.T) {
	n := deployedNode(t, "a=1")
	n.tasksLeave("a=1 own=x")
	require.Equal(t, "b:NEW_FILE", n.deploy("a=1 b=1"))
	n.tasksLeave("a=1 b=1 own=x")
	require.Empty(t, n.deploy("a=1 b=1"))
	require.Empty(t, n.deploy("a=1"))
	n.requireFiles("a=1 own=x")
}

func TestAReleaseWithoutDeliveriesGetsBackWhatItServed(t *testing.T) {
	for _, runsAtUpgrade := range []bool{true, false} {
		n := newNode(t, "a=1 photo=#1")
		n.release("a=1 photo=#1")
		old := n.release("a=2 b=2")
		old.Volume.DeliversEdits = false
		if runsAtUpgrade {
			require.Equal(t, "a:CONFLICT b:CONFLICT", n.deliver(old))
			n.requireFiles("a=1 photo=#1")
		}
		require.Equal(t, "photo:LEFT_OVER", n.deploy("a=3 b=2"))
		n.requireFiles("a=3 b=2 photo=#1")
		n.deliver(old)
		n.requireFiles("a=1 photo=#1")
	}
}

func TestTrash(t *testing.T) {
	n := deployedNode(t, "a=1 d/b=1 link=@a")
	open, err := n.Root.OpenFile("a", os.O_WRONLY|os.O_APPEND, 0)
	require.NoError(t, err)
	defer open.Close()
	n.deploy("a=2")
	_, err = open.WriteString("late")
	require.NoError(t, err)

	n.now = n.now.Add(47 * time.Hour)
	n.deploy("a=2")
	require.Regexp(t, `^\S+/a=1late \S+/d/b=1 \S+/link=@a$`, listing(t, n.TrashDir()))
	n.now = n.now.Add(time.Hour)
	n.deploy("a=2")
	require.Empty(t, listing(t, n.TrashDir()))
}

func TestADeliveryStopsWithoutItsTrashAndCanBeTakenBack(t *testing.T) {
	n := deployedNode(t, "b=#1")
	require.NoError(t, os.WriteFile(n.TrashDir(), nil, 0o600))
	_, err := n.Deliver(n.release("a=#2 b=#2"), n.now)
	require.ErrorContains(t, err, `cannot put "b" into the trash`)
	n.requireFiles("a=#2 b=#1")

	require.NoError(t, os.Remove(n.TrashDir()))
	require.Empty(t, n.deploy("b=#1"))
	n.requireFiles("b=#1")
}

func TestADamagedRecordChangesNothing(t *testing.T) {
	n := deployedNode(t, "a=1")
	require.NoError(t, os.WriteFile(filepath.Join(n.StateDir, "record"), []byte("noise"), 0o600))
	_, err := n.Deliver(n.release("a=2"), n.now)
	require.ErrorContains(t, err, "is damaged")
	n.requireFiles("a=1")
}

func TestMountPointsAreNoData(t *testing.T) {
	n := deployedNode(t, "a=1")
	n.tasksLeave("a=1 key= modules/ uploads/2027/photo=x")
	next := n.release("a=1 b=1")
	next.MountPoints = []string{"key"}
	require.Empty(t, n.deliver(next))
	plan, err := n.Preview(n.release("a=1 b=1"))
	require.NoError(t, err)
	require.Equal(t, []string{"uploads"}, plan.Written)
}

func TestPermissionsAndEmptyFoldersArrive(t *testing.T) {
	n := deployedNode(t, "run=1")
	next := n.release("run=1 var/cache/")
	next.Volume.Files[0].Mode = 0o755
	require.Empty(t, n.deliver(next))
	info, err := n.Root.Stat("run")
	require.NoError(t, err)
	require.Equal(t, fs.FileMode(0o755), info.Mode())
	require.DirExists(t, filepath.Join(n.Root.Name(), "var/cache"))
}

func TestAnUnreadableVolumeOnlyLacksChanges(t *testing.T) {
	n := newNode(t, "a=1 b=1")
	n.Root = nil
	require.Empty(t, n.deploy("a=1 b=1"))
	require.Equal(t, "a:DATA c:DATA", n.deploy("a=2 b=1 c=1"))
}

func TestDeliveryStaysInTheVolumeAndOpensNoPipe(t *testing.T) {
	outside := newNode(t, "a=1")
	n := deployedNode(t, "d/a=1 pipe=1")
	n.tasksLeave("d=@" + outside.Root.Name())
	require.NoError(t, syscall.Mkfifo(filepath.Join(n.Root.Name(), "pipe"), 0o600))
	require.Equal(t, "d/a:CONFLICT d/b:NEW_FILE pipe:DATA", n.deploy("d/a=2 d/b=2 pipe=2"))
	outside.requireFiles("a=1")
}
