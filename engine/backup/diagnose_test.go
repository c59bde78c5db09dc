package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/volume"
)

func TestABackupThatAnUndeleteInterruptsIsNoProblem(t *testing.T) {
	w, _, _ := withOldData(t)
	w.must(w.RunBackup(&api.RunBackupRequest{Subject: data, Kind: api.RunBackup}))
	starts, _ := backup.Next(w.view(), w.Now)
	for _, c := range starts {
		_, err := w.Propose(c)
		w.must(err)
	}
	run := w.openRuns(api.RunBackup)[0]
	w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
	w.pass(10 * time.Second)
	require.Equal(t, api.OutcomeFailed, w.view().BackupRun(data, run.Id).Outcome)
	require.Equal(t, api.BackupOK, w.status().State)

	w.pass(2 * time.Minute)
	require.True(t, w.status().Last.TakenAt.AsTime().After(run.CreatedAt.AsTime()), "it was retried")
}
