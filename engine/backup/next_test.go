package backup_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/volume"
)

// The leader is killed after each entry in turn, through backups that stop a task, checks, an expiry and its removal.
func TestLeaderKilledAtEveryStep(t *testing.T) {
	killed := errors.New("killed")
	run := func(killAt int) (entries int) {
		w := newWorld(t)
		s, b := hourly()
		b.Consistency, b.VerifyEvery, b.Keep.Hourly = api.ConsistencyStop, b.Every, 1
		_, err := w.Apply(s, "run")
		w.must(err)
		begun, end := w.Entries, w.Now.Add(2*time.Hour+30*time.Minute)
		w.Committed = func(state.View, []state.Delta) error {
			if w.Entries-begun == killAt {
				return killed
			}
			return nil
		}
		if err = w.Advance(end.Sub(w.Now)); errors.Is(err, killed) {
			w.must(w.KillLeader())
			w.Now = w.Now.Add(3 * time.Second)
			err = w.Advance(end.Sub(w.Now))
		}
		w.must(err)
		st := w.status()
		require.Equal(t, api.BackupOK, st.State, "killed after entry %d", killAt)
		require.Equal(t, 14, st.Last.TakenAt.AsTime().Hour())
		require.Equal(t, 1, w.Serving("app/db"))
		require.Len(t, w.view().TasksOf("app/db"), 4, "the task is stopped once for each backup")
		for _, run := range w.view().BackupRuns() {
			require.Equal(t, api.OutcomeSucceeded, run.Outcome, "killed after entry %d: %v", killAt, run)
		}
		for _, b := range backup.Unexpired(w.view(), data) {
			_, isThere := w.ResticSnapshot(b.Id)
			require.True(t, isThere)
		}
		over, failure := backup.StateSaveOutcome(w.view(), st.Runs[0])
		require.True(t, over && failure == nil, "killed after entry %d, the state's backup lacks the volume's", killAt)
		return w.Entries - begun
	}
	for at := range run(0) {
		run(at + 1)
	}
}

// A plan shows only its release, even if a backup that stops tasks is due.
func TestACopyOfAClusterSchedulesNothing(t *testing.T) {
	w := newWorld(t)
	s, b := hourly()
	b.Consistency = api.ConsistencyStop
	w.run(s)
	ahead := simulate.From(w.view(), w.Now)
	w.must(ahead.Advance(7 * 24 * time.Hour))
	require.Zero(t, ahead.Entries)
}

func TestLatenessNeedsNoLoop(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	for _, st := range backup.Statuses(w.view(), w.Now.Add(2*time.Hour), "") {
		require.Equal(t, api.BackupLate, st.State, st.Subject)
	}
}

func TestReleasesDontPutLatenessOff(t *testing.T) {
	w := newWorld(t)
	w.TargetFault("offsite", "full")
	s, _ := hourly()
	for i := range 20 {
		s.Services[0].Task.Image = fmt.Sprint("db", i)
		w.run(s)
	}
	require.Equal(t, api.BackupLate, w.status().State)
	require.Equal(t, "there is no good backup: the last run failed: full", w.status().Problem)
}

func TestABackupDeclaredLaterIsNotLateAtOnce(t *testing.T) {
	w := newWorld(t)
	s, b := hourly()
	s.Volumes[0].Backup = nil
	w.run(s)
	w.pass(48 * time.Hour)
	w.TargetFault("offsite", simulate.Hangs)
	s.Volumes[0].Backup = b
	w.run(s)
	require.Equal(t, api.BackupPending, w.status().State)
}

func TestADumpIsNotLateWhileNothingWrites(t *testing.T) {
	w := newWorld(t)
	s, b := hourly()
	b.Consistency, b.Dump, b.Restore = api.ConsistencyDump, []string{"dump"}, []string{"load"}
	w.run(s)
	w.must(w.SetStack("app", api.StackStop))
	w.pass(10 * time.Hour)
	require.Equal(t, api.BackupOK, w.status().State)
	w.TargetFault("offsite", simulate.Hangs)
	w.must(w.SetStack("app", api.StackStart))
	w.pass(time.Minute)
	require.Equal(t, api.BackupOK, w.status().State)
	w.pass(10 * time.Minute)
	require.Equal(t, api.BackupLate, w.status().State)
	w.must(w.SetStack("app", api.StackStop))
	w.pass(time.Minute)
	require.Equal(t, api.BackupLate, w.status().State, "a stop must not hide it")
}

func TestVolumesNamedAfterSlots(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	name := "data-" + api.TaskPlaceholder("slot")
	s.Volumes[0].Name, s.Services[0].Task.Mounts[0].Source, s.Services[0].Replicas = name, name, 12
	w.TargetFault("offsite", simulate.Hangs)
	w.run(s)
	require.Len(t, w.openRuns(api.RunBackup), 8, "four on each node")
	w.TargetFault("offsite", "")
	w.pass(time.Hour + 10*time.Minute)
	all := backup.Statuses(w.view(), w.Now, "app")
	require.Len(t, all, 12)
	for _, st := range all {
		require.Equal(t, api.BackupOK, st.State, st.Subject)
	}
}

func TestOnlyTheFirstReplicaIsBackedUp(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	name := "data-" + api.TaskPlaceholder("slot")
	s.Volumes[0].Name, s.Services[0].Task.Mounts[0].Source, s.Services[0].Replicas = name, name, 12
	s.Volumes[0].Replica = true
	w.run(s)
	require.Len(t, backup.Statuses(w.view(), w.Now, "app"), 1)
	require.Equal(t, "app/data-1", w.status().Subject)
	require.Equal(t, api.BackupOK, w.status().State)
}

func TestACheckNeedsANodeThatSuitsItsJob(t *testing.T) {
	w := newWorld(t)
	s, b := hourly()
	b.Verify, b.VerifyEvery = "check", b.Every
	s.Services = append(s.Services, &api.ServiceSpec{
		Name: "check", Mode: api.ModeJob, Job: &api.JobPolicy{OnDemand: true},
		Task:      &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "check"},
		Placement: &api.Placement{Constraints: []string{"node.labels.zone == c"}},
	})
	w.run(s)
	w.pass(45 * time.Minute)
	require.Equal(t, api.BackupFailing, w.status().State)
	require.Contains(t, w.status().Problem,
		`a check has been overdue for 47m: node "a" cannot check the backup: it fails`)
	w.must(w.NodeSet("b", &api.SetNode{Labels: map[string]string{"zone": "c"}}))
	w.pass(time.Minute)
	require.Equal(t, "b", w.status().Verified.Check.NodeName)
	require.Equal(t, api.BackupOK, w.status().State)
}

func TestAWrongClockDoesNotDateABackup(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.TargetFault("offsite", simulate.Hangs)
	w.run(s)
	run := proto.CloneOf(w.openRuns(api.RunBackup)[0])
	run.Work = &api.BackupWork{Step: run.Step, Snapshot: "1", TakenAt: timestamppb.New(w.Now.AddDate(1, 0, 0))}
	w.must(w.ChangeBackups(&api.ChangeBackups{PutRuns: []*api.BackupRun{run}}, nil))
	w.pass(0)
	require.Equal(t, w.Now, w.status().Last.TakenAt.AsTime())
}

// expireOldest lets an admin delete the older of two backups, and returns its id.
func (w world) expireOldest() string {
	s, _ := hourly()
	w.run(s)
	w.pass(time.Hour)
	id := backup.Unexpired(w.view(), data)[1].Id
	w.must(w.ChangeBackups(backup.Delete(w.view(), data, []string{id[:8]}, w.Now)))
	return id
}

// A cluster that is restored from the target must not be sent to a backup that is gone.
func TestRemovalWaitsForABackupOfTheState(t *testing.T) {
	w := newWorld(t)
	id := w.expireOldest()
	w.TargetFault("offsite", "down")
	w.pass(23 * time.Hour)
	for _, run := range w.view().BackupRunsOf(data) {
		require.NotEqual(t, api.RunForget, run.Kind)
	}
	w.pass(2 * time.Hour)
	require.Equal(t, api.RunForget, w.status().Runs[1].Kind)
	require.NotNil(t, w.view().Backup(data, id), "the row stays until the removal has succeeded")
	w.TargetFault("offsite", "")
	w.pass(time.Hour)
	require.Nil(t, w.view().Backup(data, id))
}

func TestRemovalIsExclusiveAndYieldsToARestore(t *testing.T) {
	w := newWorld(t)
	w.expireOldest()
	for len(w.openRuns(api.RunForget)) == 0 {
		w.pass(500 * time.Millisecond)
	}
	w.must(w.RunBackup(&api.RunBackupRequest{Subject: data, Kind: api.RunBackup}))
	w.pass(0)
	require.True(t, backup.IsQueued(w.openRuns(api.RunBackup)[0]))
	restore := &api.BackupRun{
		Subject: data, Id: "r", Kind: api.RunRestore, Target: "offsite", Step: api.BackupRunning,
		Backup: w.status().Last,
	}
	w.must(w.ChangeBackups(&api.ChangeBackups{PutRuns: []*api.BackupRun{restore}}, nil))
	w.pass(0)
	require.Empty(t, w.openRuns(api.RunForget))

	w.pass(72 * time.Hour)
	require.Nil(t, w.view().Backup(data, restore.Backup.Id).ExpiredAt, "an open run reads it")
	_, err := backup.Delete(w.view(), data, []string{restore.Backup.Id}, w.Now)
	require.ErrorContains(t, err, "is being restored")
}

func TestARestoredClusterKeepsEverythingForADay(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	w.must(w.RunBackup(&api.RunBackupRequest{Subject: api.ClusterSubject, Kind: api.RunBackup}))
	w.must(w.RunBackup(&api.RunBackupRequest{Subject: data, Kind: api.RunBackup}))
	for _, c := range backup.Restored(w.view(), w.Now) {
		_, err := w.Propose(c)
		w.must(err)
	}
	require.Empty(t, w.view().OpenBackupRuns())
	require.Equal(t, "run `orch backup run app/data`", w.status().Advice)
	w.pass(23*time.Hour + 30*time.Minute)
	require.EqualValues(t, 25, w.status().Count)
	w.pass(2 * time.Hour)
	require.EqualValues(t, 2, w.status().Count)
}

func TestGeneratedSecretsGoWithTheLastBackup(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	s.Secrets = []*api.SecretSpec{{Name: "pw", Generate: 16, Digest: "1"}}
	value := &api.SecretValue{Stack: "app", Name: "pw", Digest: "1", Sealed: []byte{1}}
	_, err := w.ApplySource(simulate.Source{Spec: s, Secrets: []*api.SecretValue{value}}, "run")
	w.must(err)
	w.pass(time.Minute)
	w.must(w.SetStack("app", api.StackRemove))
	w.pass(time.Minute)
	w.must(w.Act(volume.Remove, &api.VolumeRequest{Volume: data}))
	w.pass(api.TrashFor + time.Hour)
	require.Empty(t, w.view().Volumes())
	require.Len(t, w.view().Secrets(), 1)

	w.must(w.ChangeBackups(backup.Delete(w.view(), data, nil, w.Now)))
	w.pass(25 * time.Hour)
	require.Empty(t, w.view().Secrets())
	require.Empty(t, w.view().BackupSubjects("app/"), "no row is left")
}
