package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/volume"
)

// withOldData returns a world whose stack has been taken back to its first set, and the set that was the newest.
func withOldData(t *testing.T) (w world, first, newest map[string]*api.Backup) {
	w = newWorld(t)
	w.run(blog(time.Hour))
	first, _ = w.plan(&api.RestoreVolumeRequest{Volume: "app"})
	w.pass(time.Hour)
	newest, _ = w.plan(&api.RestoreVolumeRequest{Volume: "app"})
	_, err := w.Restore(&api.RestoreVolumeRequest{Volume: "app", At: first[uploads].TakenAt})
	w.must(err)
	w.pass(time.Minute)
	return w, first, newest
}

// recovered loses both nodes, and returns the backups that the volumes would get.
func (w world) recovered() map[string]string {
	w.must(w.NodeUp(&api.Node{Id: "c"}))
	w.must(w.NodeDown("a"))
	w.must(w.NodeDown("b"))
	ids := map[string]string{}
	for _, id := range []string{data, uploads} {
		chosen, _ := w.plan(&api.RestoreVolumeRequest{Volume: id, Recover: true})
		ids[id] = chosen[id].Id
	}
	return ids
}

func TestARecoveryDoesNotReverseARestore(t *testing.T) {
	w, first, newest := withOldData(t)
	chosen, _ := w.plan(&api.RestoreVolumeRequest{Volume: "app"}) // an operator may
	require.Equal(t, newest[data].Id, chosen[data].Id)
	require.Equal(t, map[string]string{data: first[data].Id, uploads: first[uploads].Id}, w.recovered())
}

func TestBackupsOfDataThatWasDiscarded(t *testing.T) {
	undeleted := func(t *testing.T) (w world, good, discarded map[string]*api.Backup) {
		w, _, good = withOldData(t)
		w.pass(time.Hour)
		discarded, _ = w.plan(&api.RestoreVolumeRequest{Volume: "app"})
		w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
		return w, good, discarded
	}
	t.Run("are replaced at once", func(t *testing.T) {
		w, _, discarded := undeleted(t)
		w.pass(time.Minute)
		require.Equal(t, discarded[data].Id, backup.Unexpired(w.view(), data)[1].Id)
		chosen, warnings := w.plan(&api.RestoreVolumeRequest{Volume: "app"})
		require.Zero(t, chosen[data].Generation+chosen[uploads].Generation)
		require.True(t, chosen[data].TakenAt.AsTime().After(discarded[uploads].TakenAt.AsTime()))
		require.Empty(t, warnings)
	})
	t.Run("are only used on request until then", func(t *testing.T) {
		w, good, discarded := undeleted(t)
		for _, id := range []string{"app", data} {
			chosen, warnings := w.plan(&api.RestoreVolumeRequest{Volume: id})
			require.Equal(t, good[data].Id, chosen[data].Id)
			require.Regexp(t, "is skipped.*restore app/data --backup "+discarded[data].ShortID(), warnings)
		}
		require.Equal(t, good[data].Id, w.status().Last.Id)
		require.Equal(t, []string{discarded[data].Id}, w.discardedIDs(data))
		chosen, _ := w.plan(&api.RestoreVolumeRequest{Volume: "app", At: timestamppb.New(w.Now)})
		require.Equal(t, good[data].Id, chosen[data].Id)
		chosen, warnings := w.plan(&api.RestoreVolumeRequest{Volume: "app", At: discarded[uploads].TakenAt})
		require.Equal(t, discarded[data].Id, chosen[data].Id)
		require.Contains(t, warnings[0], "more is lost")
		require.Equal(t, map[string]string{data: good[data].Id, uploads: good[uploads].Id}, w.recovered())
	})
}

func TestAMoveDoesNotHideARestore(t *testing.T) {
	moved := func(t *testing.T) (world, map[string]*api.Backup) {
		w, first, _ := withOldData(t)
		for _, status := range backup.Statuses(w.view(), w.Now, "app") {
			to := map[string]string{"a": "b", "b": "a"}[status.Node]
			w.must(w.Move(simulate.Move{Volume: status.Subject, To: to}))
			w.pass(5 * time.Minute)
		}
		return w, first
	}
	t.Run("from the next backup", func(t *testing.T) {
		w, first := moved(t)
		w.must(w.RunBackup(&api.RunBackupRequest{Subject: uploads, Kind: api.RunBackup}))
		w.pass(time.Minute)
		require.Equal(t, []string{first[data].ShortID()}, backup.Unexpired(w.view(), uploads)[0].Set.Follows)
	})
	t.Run("from a recovery", func(t *testing.T) {
		w, first := moved(t)
		require.Equal(t, map[string]string{data: first[data].Id, uploads: first[uploads].Id}, w.recovered())
	})
}

func TestAnUnfinishedMoveDoesNotHideARestore(t *testing.T) {
	w, first, _ := withOldData(t)
	status := backup.Statuses(w.view(), w.Now, "app")[1]
	w.must(w.Move(simulate.Move{Volume: uploads, To: map[string]string{"a": "b", "b": "a"}[status.Node]}))
	w.must(w.NodeUp(&api.Node{Id: "c"}))
	w.must(w.NodeDown(status.Node))
	w.pass(5 * time.Minute)
	chosen, _ := w.plan(&api.RestoreVolumeRequest{Volume: uploads, Recover: true})
	require.Equal(t, first[uploads].Id, chosen[uploads].Id)
}

func TestARestoreIsRememberedAfterAMove(t *testing.T) {
	for name, next := range map[string]func(world){
		"and a cancelled one": func(w world) {
			w.must(w.Move(simulate.Move{Volume: uploads, To: "a"}))
			w.must(w.Cancel(uploads))
		},
		"and a purge": func(w world) {
			w.must(w.Act(volume.Purge, &api.VolumeRequest{Volume: uploads, Generation: new(uint64(1))}))
		},
		"by a release without origins": func(w world) {
			for _, row := range w.view().Volumes() {
				row = proto.CloneOf(row)
				row.Origin = nil
				_, err := w.Propose(volume.Command(&api.ChangeVolumes{Put: []*api.Volume{row}}))
				w.must(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, first, _ := withOldData(t)
			w.must(w.NodeUp(&api.Node{Id: "c"}))
			w.must(w.Move(simulate.Move{Volume: uploads, To: "c"}))
			w.pass(5 * time.Minute)
			next(w)
			w.pass(time.Minute)
			w.must(w.NodeDown("c"))
			chosen, _ := w.plan(&api.RestoreVolumeRequest{Volume: uploads, Recover: true})
			require.Equal(t, first[uploads].Id, chosen[uploads].Id)
		})
	}
}

func (w world) discardedIDs(subject string) (ids []string) {
	for _, b := range backup.Listed(w.view(), subject) {
		if b.Discarded {
			ids = append(ids, b.Id)
		}
	}
	return ids
}

func (w world) purgeTrashOf(id string) {
	for _, row := range w.view().Copies(id) {
		if row.InTrash() {
			w.must(w.Act(volume.Purge, &api.VolumeRequest{Volume: id, Generation: &row.Generation}))
		}
	}
	w.pass(time.Minute)
	require.Len(w, w.view().Copies(id), 1)
}

// withUndelete returns a world in which a restore was just reversed, and the uploads' backups from before and after
// that restore. Node c is free.
func withUndelete(t *testing.T) (w world, good, discarded *api.Backup) {
	w, _, newest := withOldData(t)
	w.pass(time.Hour)
	w.must(w.NodeUp(&api.Node{Id: "c"}))
	discarded = backup.Unexpired(w.view(), uploads)[0]
	w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
	return w, newest[uploads], discarded
}

func (w world) moveUploads() {
	w.must(w.Move(simulate.Move{Volume: uploads, To: "c"}))
	w.pass(5 * time.Minute)
}

// recoveredUploads loses the uploads' node, and returns the id of the backup that they would get.
func (w world) recoveredUploads() string {
	w.loseNodesOf(uploads)
	chosen, _ := w.plan(recoveryOf(uploads))
	return chosen[uploads].Id
}

func TestAMoveDoesNotHideAnUndelete(t *testing.T) {
	t.Run("once the trash is empty", func(t *testing.T) {
		w, good, discarded := withUndelete(t)
		w.moveUploads()
		w.purgeTrashOf(uploads)
		fresh := backup.Unexpired(w.view(), uploads)[0]
		require.NotEqual(t, discarded.Id, fresh.Id, "the undeleted data doesn't wait for the schedule")
		w.must(w.ChangeBackups(backup.Delete(w.view(), uploads, []string{fresh.Id}, w.Now)))
		require.Equal(t, good.Id, w.recoveredUploads())
	})
	t.Run("that reuses the discarded generation", func(t *testing.T) {
		w, _, discarded := withUndelete(t)
		w.purgeTrashOf(uploads)
		fresh := backup.Unexpired(w.view(), uploads)[0]
		w.moveUploads()
		require.Equal(t, discarded.Generation, w.view().CopyOn(uploads, "c").Generation)
		require.Equal(t, []string{discarded.Id}, w.discardedIDs(uploads))
		require.Equal(t, fresh.Id, w.recoveredUploads())
	})
	t.Run("by a release that recorded none", func(t *testing.T) {
		w, good, _ := withUndelete(t)
		for _, row := range w.view().Volumes() {
			row = proto.CloneOf(row)
			row.TrashStays = nil
			_, err := w.Propose(volume.Command(&api.ChangeVolumes{Put: []*api.Volume{row}}))
			w.must(err)
		}
		w.moveUploads()
		require.Equal(t, good.Id, w.recoveredUploads())
	})
}

func TestDiscardedDataCanBeChosenAgain(t *testing.T) {
	t.Run("by a second undelete", func(t *testing.T) {
		w, _, _ := withUndelete(t)
		w.pass(time.Minute)
		between := backup.Unexpired(w.view(), uploads)[0]
		w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
		require.Equal(t, []string{between.Id}, w.discardedIDs(uploads))
	})
	t.Run("by a restore", func(t *testing.T) {
		w, _, discarded := withUndelete(t)
		w.pass(time.Minute)
		w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: uploads, Backup: discarded.Id}))
		w.pass(time.Minute)
		require.Equal(t, discarded.Id, w.recoveredUploads())
	})
}
