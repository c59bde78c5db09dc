package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
)

// dumping returns a world in which the load of a volume's first dump has just begun, and that dump.
func dumping(t *testing.T) (world, *api.Backup) {
	w := newWorld(t)
	s, b := hourly()
	b.Consistency, b.Dump, b.Restore = api.ConsistencyDump, []string{"dump"}, []string{"load"}
	_, err := w.Apply(s, "run")
	w.must(err)
	for len(backup.Unexpired(w.view(), data)) == 0 {
		w.pass(100 * time.Millisecond)
	}
	require.Len(t, w.openRuns(api.RunVerify), 1)
	return w, w.status().Last
}

func TestTheFirstDumpIsLoadedOnce(t *testing.T) {
	w, first := dumping(t)
	w.pass(30 * time.Hour)
	require.Equal(t, first.Id, w.status().Verified.GetId())
	require.Equal(t, api.BackupOK, w.status().State)
}

func TestDumpsAreLoadedUntilOneIsGood(t *testing.T) {
	w, first := dumping(t)
	w.Damage(first.Id)
	w.pass(time.Minute)
	require.True(t, w.view().Backup(data, first.Id).Check.GetError() != "")
	w.pass(2 * time.Hour)
	require.NotNil(t, w.status().Verified)
	require.Equal(t, api.BackupOK, w.status().State)
}

func TestADumpThatWasNeverLoadedIsNotOK(t *testing.T) {
	w, _ := dumping(t)
	w.TargetFault("offsite", "down")
	w.pass(30 * time.Second)
	require.Equal(t, api.BackupFailing, w.status().State)
	require.Equal(t, "no dump has been loaded yet: down", w.status().Problem)
	w.TargetFault("offsite", "")
	w.pass(5 * time.Minute)
	require.Equal(t, api.BackupOK, w.status().State)
}

// The load that starts with a release may still get the service as it was before.
func TestADumpIsLoadedAgainOnceAReleaseHasEnded(t *testing.T) {
	w, _ := dumping(t)
	w.TargetFault("offsite", "down")
	w.pass(20 * time.Minute)
	s, b := hourly()
	b.Consistency, b.Dump, b.Restore = api.ConsistencyDump, []string{"dump"}, []string{"load"}
	s.Services[0].Task.Image = "repaired"
	s.Services[0].Update = &api.RolloutPolicy{Order: api.OrderStopFirst, Monitor: simulate.Duration(time.Minute)}
	w.run(s)
	ended := w.view().Release("app", 2).EndedAt
	require.NotNil(t, ended)
	require.False(t, w.view().BackupRunsOf(data)[0].CreatedAt.AsTime().Before(ended.AsTime()))
}
