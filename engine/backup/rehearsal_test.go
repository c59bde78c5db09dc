package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/state"
)

func TestARehearsalStartsNoBackupAndNoScheduledJob(t *testing.T) {
	w := newWorld(t)
	s, b := hourly()
	b.VerifyEvery = b.Every
	s.Services = append(s.Services, &api.ServiceSpec{
		Name: "bill", Mode: api.ModeJob, Replicas: 1, Job: &api.JobPolicy{Schedule: "30 * * * *"},
		Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "bill"},
	})
	w.run(s)
	w.pass(5 * time.Hour) // expired backups wait for their removal
	job := func() *api.Service { return w.view().Service("app/bill") }
	w.must(w.Advance(w.Now.Truncate(time.Hour).Add(30 * time.Minute).Sub(w.Now)))
	run := state.ActiveRun(job())
	require.NotNil(t, run)
	become := func(l *api.Lineage) error {
		_, err := w.Propose(&api.Command{Kind: &api.Command_SetCluster{SetCluster: &api.SetCluster{Lineage: l}}})
		return err
	}
	before := w.view().Index()
	w.must(become(&api.Lineage{Rehearsal: true}))
	w.must(w.KillLeader())
	w.pass(48 * time.Hour)

	for _, r := range w.view().BackupRuns() {
		require.LessOrEqual(t, r.Epoch, before, r.Kind)
	}
	require.Equal(t, api.BackupOff, w.status().State)
	require.Equal(t, run.Number, job().Run.Number)
	require.Equal(t, api.OutcomeCancelled, job().Run.Outcome)
	for _, subject := range []string{data, api.ClusterSubject} {
		require.ErrorContains(t, w.RunBackup(&api.RunBackupRequest{Subject: subject, Kind: api.RunBackup}), "rehearsal")
	}
	_, err := backup.Delete(w.view(), data, []string{w.status().Last.Id}, w.Now)
	require.ErrorContains(t, err, "rehearsal")
	require.ErrorContains(t, become(&api.Lineage{}), "never becomes a real cluster")
}
