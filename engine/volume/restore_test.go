package volume_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/volume"
)

// restore goes back to a backup, while the disks stay as they are.
func (r rig) restore(backup state.View) {
	r.State = backup.Fork()
	r.commit(volume.Restored(r.view(), r.Now)...)
}

func replaced(h *api.HostVolume, at time.Time) *api.HostVolume {
	h.ReplacedAt = timestamppb.New(at)
	return h
}

// Either node's report shows that the backup is older than the move.
func TestRestoreOfABackupFromBeforeAMove(t *testing.T) {
	for _, first := range []string{"a", "b"} {
		r := newRig(t, "a", "b")
		r.run(service("db", 1, "data"))
		backup, mark := r.view(), r.view().CopyOn(data, "a").Mark
		r.move("b", true)
		r.restore(backup)
		if first == "a" {
			r.report("a", replaced(held(0, mark), r.Now.Add(-time.Minute)))
			r.has("data@0 a outdated")
		}
		r.report("b", held(1, "new"))
		r.has("data@0 a outdated", "data@1 b ok")
		require.Contains(t, r.adviceOn("a"), "`orch volume adopt app/data --node b` uses the newest")

		chosen, err := volume.Adopt(r.view(), &api.VolumeRequest{Volume: data, Node: first}, "ann", r.Now)
		r.must(err)
		r.commit(volume.Command(chosen))
		r.report("a", replaced(held(0, mark), r.Now.Add(-time.Minute)))
		want := map[string][]string{"a": {"data@0 a ok", "data@1 b trash"}, "b": {"data@0 a trash", "data@1 b ok"}}
		r.has(want[first]...)
		require.Equal(t, first, r.view().Slot("app/db.1").NodeId)
	}
}

// A rollout's snapshot has a newer generation than its volume, but older data.
func TestRestoreOfABackupFromBeforeASnapshot(t *testing.T) {
	for _, wentBack := range []bool{false, true} {
		r := newRig(t, "a")
		r.run(service("db", 1, "data"))
		mark := r.view().CopyOn(data, "a").Mark
		r.restore(r.view())
		live, want := held(0, mark), "data@0 a ok"
		if wentBack {
			live, want = replaced(live, r.Now), "data@0 a outdated"
		}
		r.report("a", live, replaced(held(1, "snapshot"), r.Now))
		r.has(want, "data@1 a trash")
		require.Nil(t, r.view().TrashedVolumes()[0].Trash.Until)
	}
}

// The move may have been committed after the backup, and the trash undeleted.
func TestARestoredClusterPurgesNothing(t *testing.T) {
	r := newRig(t, "a", "b")
	r.run(service("db", 1, "data"), service("old", 1, "old"))
	r.run(service("db", 1, "data"))
	r.do(volume.Remove, "app/old")
	purge, err := volume.Purge(r.view(), &api.VolumeRequest{Volume: "app/old"}, "ann", r.Now)
	r.must(err)
	r.commit(volume.Command(purge))
	r.move("b", false)
	r.restore(r.view())
	r.Now = r.Now.Add(10 * state.TrashFor)
	r.tend()
	require.Empty(t, r.view().BusyVolumes())
	r.has("data@0 a ok", "data@1 b trash", "old@0 b trash")
	for _, row := range r.view().TrashedVolumes() {
		require.False(t, row.Trash.Purge, row.Id)
	}
}

func TestMigration(t *testing.T) {
	r := rig{t, simulate.NewOlder(10)}
	r.join("a")
	var sources []string
	for i := range 300 {
		sources = append(sources, fmt.Sprint("v", i))
	}
	r.run(service("db", 1, sources...))
	require.Empty(t, volume.Migrate(r.view()))
	r.refuses("upgrade all of its engines", volume.Undelete, data)
	r.must(r.Upgrade())

	commands := volume.Migrate(r.view())
	require.Len(t, commands, 2)
	r.commit(commands[1]) // the other one is lost with its leader
	require.False(t, r.view().Cluster().VolumesRecorded)
	r.tend()
	require.True(t, r.view().Cluster().VolumesRecorded)
	require.Len(t, r.view().Volumes(), len(sources))
	r.pass(time.Hour)
	require.Len(t, r.view().Tasks(), 1)
	r.serves("a")
}
