package backup_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume"
)

func (w world) restore(r *api.RestoreVolumeRequest) {
	w.Helper()
	_, err := w.Restore(r)
	w.must(err)
	w.pass(2 * time.Minute)
}

func (w world) failToRestore(r *api.RestoreVolumeRequest) {
	w.Helper()
	w.TargetFault("offsite", "connection refused")
	w.restore(r)
	w.TargetFault("offsite", "")
	require.Empty(w, w.view().BusyVolumes())
}

// withUnfilledCopy returns a world in which one slot's copy was restored on a. Another one's restore on b has failed,
// because the stack was deployed meanwhile.
func withUnfilledCopy(t *testing.T, restored, failed string) world {
	w := newWorld(t)
	s, _ := hourly()
	s.Services[0].Replicas = 2
	w.run(s)
	w.pass(5 * time.Minute)
	w.must(w.SetStack("app", api.StackRemove))
	w.pass(time.Minute)
	w.must(w.Act(volume.Remove, &api.VolumeRequest{Volume: data}))
	w.pass(api.TrashFor + time.Hour)
	w.restore(&api.RestoreVolumeRequest{Volume: data, From: restored, Node: "a"})
	_, err := w.Restore(&api.RestoreVolumeRequest{Volume: data, From: failed, Node: "b"})
	w.must(err)
	w.run(s)
	return w
}

func TestAReplicaWaitsAfterAFailedRestoreIntoANewRow(t *testing.T) {
	waits := func(w world) {
		w.Helper()
		require.Equal(w, 1, w.Serving("app/db"), w.Show()+w.ShowVolumes())
		wait := state.Latest(w.view().TasksIn("app/db.2")).Wait
		require.Contains(w, phrase.Reason(wait), "`orch volume restore app/data --node b`")
		require.Contains(w, phrase.Reason(wait), "`orch volume rm app/data --node b`")
	}
	t.Run("until a retry succeeds", func(t *testing.T) {
		w := withUnfilledCopy(t, "app/db.1", "app/db.2")
		waits(w)
		retry := &api.RestoreVolumeRequest{Volume: data, Node: "b"}
		w.failToRestore(retry)
		waits(w)
		chosen, _ := w.plan(retry)
		require.Equal(t, "app/db.2", chosen[data].Copy)
		w.restore(retry)
		require.Equal(t, 2, w.Serving("app/db"))
		require.Equal(t, []string{"app/db.2"}, w.view().CopyOn(data, "b").Slots)
		require.Empty(t, w.view().TrashedVolumes(), "there was no data to replace")
	})
	t.Run("until the row is removed", func(t *testing.T) {
		w := withUnfilledCopy(t, "app/db.1", "app/db.2")
		waits(w)
		w.must(w.Act(volume.Remove, &api.VolumeRequest{Volume: data, Node: "b"}))
		w.pass(time.Minute)
		require.Equal(t, 2, w.Serving("app/db"))
		require.False(t, slices.ContainsFunc(w.view().Copies(data), state.IsUnfilled))
	})
}

func TestTheRetryForAFirstSlotRestoresItsOwnBackup(t *testing.T) {
	w := withUnfilledCopy(t, "app/db.2", "app/db.1")
	require.Equal(t, 1, w.Serving("app/db"), w.Show()+w.ShowVolumes())
	retry := &api.RestoreVolumeRequest{Volume: data, Node: "b"}
	chosen, _ := w.plan(retry)
	require.Empty(t, chosen[data].Copy)
	w.restore(retry)
	require.Equal(t, 2, w.Serving("app/db"))
}
