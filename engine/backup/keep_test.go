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

// They may be on a disk that is away, and comes back.
func TestLostBackupsAreNeverPruned(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	id := w.status().Last.Id
	w.TargetFault("offsite", simulate.Hangs)
	w.pass(time.Hour)
	run := proto.CloneOf(w.openRuns(api.RunBackup)[0])
	run.Work = &api.BackupWork{Step: run.Step, Snapshot: "1", TakenAt: timestamppb.New(w.Now), Remaining: []string{"1"}}
	w.must(w.ChangeBackups(&api.ChangeBackups{PutRuns: []*api.BackupRun{run}}, nil))
	w.TargetFault("offsite", "")
	w.pass(0)
	require.Len(t, backup.Unexpired(w.view(), data), 1)
	w.pass(50 * time.Hour)
	_, isThere := w.ResticSnapshot(id)
	require.True(t, isThere)
}

func TestTheTargetOfTheStableReleaseStays(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	w.Break("bad", "it broke", -1, -1)
	w.must(w.AddTarget("other", time.Hour))
	s, b := hourly()
	s.Services[0].Task.Image, b.Target = "bad", "other"
	w.run(s)
	w.pass(time.Hour)
	require.Equal(t, api.OutcomeRolledBack, w.view().Release("app", 2).Outcome)
	remove := func(name string) error {
		r := &api.RemoveBackupTarget{Name: name}
		_, err := w.Propose(&api.Command{Kind: &api.Command_RemoveBackupTarget{RemoveBackupTarget: r}})
		return err
	}
	require.ErrorContains(t, remove("offsite"), `volume "app/data" is backed up to "offsite"`)
	w.must(remove("other"))
}

func TestARefutedBackupIsOnlyChosenByItsIDOrIfThereIsNoOther(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	w.pass(time.Hour)
	all := backup.Unexpired(w.view(), data)
	refute := func(b *api.Backup) {
		b = proto.CloneOf(b)
		b.Check = &api.BackupCheck{At: timestamppb.New(w.Now), Error: "damaged"}
		w.must(w.ChangeBackups(&api.ChangeBackups{Put: []*api.Backup{b}}, nil))
	}
	chooses := func(id string, want *api.Backup, warning string) {
		t.Helper()
		plan, err := backup.Restore(w.view(), &api.RestoreVolumeRequest{Volume: data, Backup: id}, "op", "ann", w.Now)
		w.must(err)
		require.Equal(t, want.Id, plan.Volumes[0].Backup.Id)
		require.Len(t, plan.Warnings, 1)
		require.Contains(t, plan.Warnings[0], warning)
	}
	refute(all[0])
	chooses("", all[1], all[0].ShortID()+" of app/data is newer, but is skipped")
	chooses(all[0].Id, all[0], "FAILED its check")
	refute(all[1])
	chooses("", all[0], "FAILED its check")
}

// An operator may set the secrets of a removed stack for its next release.
func TestSecretsStayUntilTheLastBackupGoes(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	w.pass(time.Hour)
	w.must(w.SetStack("app", api.StackRemove))
	w.pass(time.Minute)
	w.must(w.Act(volume.Remove, &api.VolumeRequest{Volume: data}))
	w.pass(api.TrashFor + time.Hour)
	value := &api.SecretValue{Stack: "app", Name: "pw", Digest: "1", Sealed: []byte{1}}
	_, err := w.Propose(&api.Command{Kind: &api.Command_PutSecret{PutSecret: value}})
	w.must(err)
	w.must(w.ChangeBackups(&api.ChangeBackups{Delete: backup.Unexpired(w.view(), data)[:1]}, nil))
	require.Len(t, w.view().Secrets(), 1)
}
