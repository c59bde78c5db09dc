package backup

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/agent/runtime/runtimetest"
	"orch/agent/volume"
	"orch/engine/api"
	"orch/internal/restic/restictest"
)

// backUp returns a backup of the volume.
func (h *host) backUp(spec *api.BackupSpec) *api.Backup {
	w := h.succeeds(h.newOrder(spec))
	return &api.Backup{Id: w.Snapshot, Size: w.Size, Allocated: w.Allocated, Root: w.Root, Spec: spec}
}

// reading returns an order to read a backup. A dump is loaded with a script.
func (h *host) reading(kind string, b *api.Backup, load string) *api.BackupOrder {
	o := h.newOrder(&api.BackupSpec{})
	o.Run.Kind, o.Run.Backup, o.Loader, o.Load = kind, b, scratchTask("exec sleep 600"), sh(load)
	return o
}

func scratchTask(script string) *api.Assignment {
	return &api.Assignment{Stack: "shop", Service: "db", Spec: &api.TaskSpec{
		Runtime: api.RuntimeProcess, Command: sh(`cd "$ORCH_MOUNT_DATA"; ` + script),
		Mounts: []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}},
	}}
}

// expect starts the operation of a restore, and returns the folder that it fills.
func (h *host) expect(o *api.BackupOrder, generation uint64) string {
	o.Run.Operation, o.Run.Generation = o.Run.Id, generation
	h.change(func(row *api.Volume) {
		row.Operation = &api.VolumeOperation{
			Id: o.Run.Id, Kind: api.OperationRestore, Step: api.VolumeRestoring, Target: "n1", Generation: generation,
		}
	})
	folder, _, err := h.node.cfg.Keeper.Create(h.Context(), h.row)
	h.check(err)
	return folder
}

func TestLoadIntoAVolumeWithAnotherName(t *testing.T) {
	t.Parallel()
	h := newHost(t, nil)
	h.startTask()
	b := h.backUp(&api.BackupSpec{Consistency: api.ConsistencyDump, Dump: sh("echo rows")})
	o := h.reading(api.RunRestore, b, `cat >"$ORCH_MOUNT_NEW/loaded"`)
	o.Loader = scratchTask(`cd "$ORCH_MOUNT_NEW"; exec sleep 600`) // without root, a command must name its mounts
	o.Loader.Spec.Mounts = append(o.Loader.Spec.Mounts, &api.Mount{Type: api.MountVolume, Source: "new", Target: "/n"})
	o.LoaderVolume = "new"
	folder := h.expect(o, 1)
	h.succeeds(o)
	require.FileExists(t, filepath.Join(folder, "loaded"))
}

// verdict checks why a verification fails, whether that refutes the backup, and that it leaves nothing.
func (h *host) verdict(o *api.BackupOrder, refuted bool, reason string) {
	h.Helper()
	h.fails(o, reason)
	require.Equal(h, refuted, h.result(o).Refuted, reason)
	require.Equal(h, strings.Contains(reason, "repository"), h.result(o).Unreadable, reason)
	left, _ := os.ReadDir(filepath.Join(h.dir, "scratch"))
	require.Empty(h, left)
}

func TestARestoreOnlyEmptiesTheFolderThatItHasClaimed(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	h.check(os.Chmod(h.data, 0o750))
	b := h.backUp(&api.BackupSpec{Consistency: api.ConsistencyLive})

	o := h.reading(api.RunRestore, b, "")
	foreign := filepath.Join(h.expect(o, 1), "foreign")
	h.check(os.WriteFile(foreign, nil, 0o600))
	h.fails(o, "is not empty")
	require.FileExists(t, foreign)

	h.restart() // until it has orders, it doesn't remove the files of a run that isn't ordered
	o = h.reading(api.RunRestore, b, "")
	folder := h.expect(o, 2)
	_, _, err := h.node.claimIncoming(t.Context(), o.Run) // as an attempt of an agent that is then killed
	h.check(err)
	h.check(os.WriteFile(filepath.Join(folder, "half"), nil, 0o600))
	w := h.succeeds(o)
	require.NoFileExists(t, filepath.Join(folder, "half"))
	content, _ := os.ReadFile(filepath.Join(folder, "file"))
	info, _ := os.Stat(folder)
	mark, _, _ := volume.Mark(folder)
	require.Equal(t, []any{"content", fs.FileMode(0o750), mark}, []any{string(content), info.Mode().Perm(), w.Mark})

	o = h.reading(api.RunRestore, b, "")
	h.fails(o, "its operation has ended")
	huge := proto.CloneOf(b)
	huge.Size, huge.Allocated = 1<<60, 1<<59
	h.verdict(h.reading(api.RunVerify, huge, ""), false, "must stay free")
}

func TestADumpOnlyCountsIfAllOfItWasLoaded(t *testing.T) {
	restictest.Need(t)
	t.Parallel()
	h := newHost(t, nil)
	h.startTask()
	b := h.backUp(&api.BackupSpec{Consistency: api.ConsistencyDump, Dump: sh("head -c 1000000 /dev/urandom")})
	const load = `cat >"$ORCH_MOUNT_DATA/loaded"`

	// The server only listens after the first load has failed.
	o, prog := h.reading(api.RunRestore, b, ""), runtimetest.Build(t)
	o.Loader = scratchTask("until test -e " + h.dir + "/go; do sleep 0.05; done; exec " + prog + " listen=:7001 hup")
	o.Load = sh(prog + " dial=127.0.0.1:7001 && " + load + ` || { touch "$ORCH_MOUNT_DATA/early"; exit 1; }`)
	folder := h.expect(o, 1)
	h.order(o)
	h.until("it has failed once", func() bool { return isThere(filepath.Join(folder, "early")) })
	h.check(os.WriteFile(filepath.Join(h.dir, "go"), nil, 0o600))
	h.succeeds(o)
	require.NoFileExists(t, filepath.Join(folder, "early"))
	info, err := os.Stat(filepath.Join(folder, "loaded"))
	require.NoError(t, err)
	require.EqualValues(t, 1000000, info.Size())

	verify := func(load string) *api.BackupOrder {
		o := h.reading(api.RunVerify, b, load)
		o.Loader = scratchTask("exec " + prog + " listen=:7001 hup")
		o.Loader.Ports = []*api.PortSpec{{Target: 7001}}
		return o
	}
	h.verdict(verify("echo bad row; exit 3"), true, "exited with code 3; last output: bad row")
	o = verify("echo no row for hunter2; exit 3")
	o.Loader.SecretValues = map[string]string{"pw": "hunter2"}
	h.verdict(o, true, "last output: no row for ${orch:secret:pw}")
	h.verdict(verify("true"), true, "before it had read all")
	o = verify(load)
	o.Loader = scratchTask("echo no password; exit 1")
	o.Loader.Ports = []*api.PortSpec{{Target: 7001}}
	h.verdict(o, false, "on an empty volume, to load the dump: it exited with code 1; last output: no password")
	o = verify(load)
	o.Repository.Url += "-not-mounted"
	h.verdict(o, false, "there is no repository")

	packs, _ := filepath.Glob(filepath.Join(h.dir, "repository/data/*/*"))
	for _, pack := range packs {
		if content, _ := os.ReadFile(pack); len(content) > 10000 {
			content[len(content)-5000]++
			h.check(os.Remove(pack))
			h.check(os.WriteFile(pack, content, 0o600))
		}
	}
	h.verdict(verify(load), true, "the repository is damaged")
}
