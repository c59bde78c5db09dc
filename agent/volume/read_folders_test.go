package volume_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/engine/api"
)

func (r *rig) readFoldersFile() string { return r.file + ".read" }

// filledFolder returns a new folder with a file.
func (r *rig) filledFolder() string {
	data := filepath.Join(r.TempDir(), "data")
	r.check(os.Mkdir(data, 0o755))
	r.fill(data)
	return data
}

func TestAReadFolderIsAwaitedOnceItHadFiles(t *testing.T) {
	bubble(t, func(r *rig) {
		data := r.filledFolder()
		r.order()
		r.wantWait(binds(data+"-new", true), "")
		r.wantWait(binds(data, true), "")

		r.check(os.Rename(data, data+"-disk"))
		r.restart()
		r.wantWait(binds(data+"/", true), "is gone from this node") // even before any orders
		r.order()
		r.check(os.Mkdir(data, 0o755))
		r.wantWait(binds(data, true), "another, empty folder")

		r.check(os.Remove(data))
		r.check(os.Rename(data+"-disk", data))
		r.wantWait(binds(data, true), "")
	})
}

func TestAReadFolderMayBeEmptiedOrGivenUp(t *testing.T) {
	bubble(t, func(r *rig) {
		data := r.filledFolder()
		r.wantWait(binds(data, true), "")
		r.check(os.Remove(filepath.Join(data, "x")))
		r.wantWait(binds(data, true), "")
		r.check(os.Remove(data))
		r.wantWait(binds(data, true), "")

		data = r.filledFolder()
		r.wantWait(binds(data, true), "")
		r.check(os.Rename(data, data+"-disk"))
		r.wantWait(binds(data, true), "/data/.keep")
		r.check(os.Mkdir(data, 0o755))
		r.check(os.WriteFile(filepath.Join(data, ".keep"), nil, 0o644))
		r.wantWait(binds(data, true), "")
	})
}

func TestAReadFileDoesNotBecomeAFolder(t *testing.T) {
	bubble(t, func(r *rig) {
		file := filepath.Join(r.filledFolder(), "x")
		r.wantWait(binds(file, true), "")
		r.check(os.Remove(file))
		r.wantWait(binds(file, true), "/data/x` there")
		r.check(os.Mkdir(file, 0o755))
		r.wantWait(binds(file, true), "`rmdir ")
	})
}

// The task may be from before an upgrade, and its folder may get files long after its start.
func TestTheReadFoldersOfRunningTasksAreRecorded(t *testing.T) {
	bubble(t, func(r *rig) {
		data := r.TempDir()
		r.docker.set(func() { r.docker.running = []*task.Task{binds(data, true)} })
		r.order()
		r.fill(data)
		r.pass(time.Minute)
		r.check(os.RemoveAll(data))
		r.pass(time.Minute)
		r.restart()
		r.wantWait(binds(data, true), "is gone from this node")
	})
}

// `orch volume abandon` has to be enough for a folder that the stack also writes to.
func TestARowOverridesTheRecordOfAReadFolder(t *testing.T) {
	bubble(t, func(r *rig) {
		data := r.filledFolder()
		r.wantWait(binds(data, true), "")
		r.check(os.RemoveAll(data))
		r.order(row("s/"+data, folder))
		r.wantWait(binds(data, true), "")
	})
}

func TestADamagedRecordOnlyHoldsUpMissingFolders(t *testing.T) {
	bubble(t, func(r *rig) {
		data := r.filledFolder()
		r.check(os.WriteFile(r.readFoldersFile(), []byte("{"), 0o600))
		r.restart()
		r.wantWait(binds(data, true), "")
		r.wantWait(binds(data+"-other", true), "cannot read which folders")
		r.wantWait(binds("/run/no-such-folder", true), "") // it doesn't outlast a reboot anyway
	})
}

func TestAFolderWithFilesOnAnotherNodeIsNotCreated(t *testing.T) {
	bubble(t, func(r *rig) {
		data := filepath.Join(r.TempDir(), "data")
		reader := binds(data, true)
		reader.FilledFolders = []*api.FilledFolder{{Path: data, Node: "n3"}}
		_, err := r.k.Admit(r.Context(), reader, true)
		require.ErrorContains(t, err, "has had data on node n3")
		require.True(t, task.IsHostFault(err), "the engine must look for another node")

		r.check(os.Mkdir(data, 0o755))
		r.wantWait(reader, "")
		require.Empty(t, r.k.FilledFolders())

		reader.FilledFolders[0].TaskMoves = true
		_, err = r.k.Admit(r.Context(), reader, true)
		require.True(t, task.IsHostFault(err), "%v", err)

		r.fill(data)
		r.wantWait(reader, "")
		r.restart()
		require.Equal(t, []uint64{api.FolderHash("s/" + data)}, r.k.FilledFolders())
	})
}
