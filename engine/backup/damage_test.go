package backup_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/internal/restic"
)

// report waits for the next scheduled backup or asks for a check, ends that run with some work, and returns it.
func (w world) report(kind string, work *api.BackupWork) *api.BackupRun {
	w.TargetFault("offsite", simulate.Hangs)
	if kind == api.RunVerify {
		w.must(w.RunBackup(&api.RunBackupRequest{Subject: data, Kind: kind}))
		w.pass(0)
	} else {
		w.pass(w.status().NextAt.AsTime().Sub(w.Now))
	}
	run := proto.CloneOf(w.openRuns(kind)[0])
	work.Step, work.Snapshot, work.TakenAt = run.Step, fmt.Sprintf("%08x", w.Now.Unix()), timestamppb.New(w.Now)
	run.Work = work
	w.must(w.ChangeBackups(&api.ChangeBackups{PutRuns: []*api.BackupRun{run}}, nil))
	w.pass(0)
	return run
}

func TestRepositoriesAreCheckedHourlyAndReadInAMonth(t *testing.T) {
	const day = 24 * time.Hour
	for every, want := range map[time.Duration]struct{ backups, checks, parts int }{
		20 * time.Minute: {72, 24, 1}, day: {30, 30, 30}, 7 * day: {4, 4, 4},
	} {
		w := newWorld(t)
		w.must(w.AddTarget("offsite", 30*day))
		s, b := hourly()
		b.Every = simulate.Duration(every)
		w.run(s)
		checks, read := 0, map[uint32]bool{}
		for range want.backups {
			w.pass(every)
			c := w.status().Runs[0].RepositoryCheck
			if c != nil {
				checks++
			}
			if c.GetParts() > 0 {
				require.False(t, read[c.Part] || c.Part < 1 || c.Part > c.Parts, c)
				read[c.Part] = true
			}
		}
		require.Equal(t, []int{want.checks, want.parts}, []int{checks, len(read)}, every)
	}
}

func TestFromARefutationToARepairedRepository(t *testing.T) {
	w := newWorld(t)
	s, b := hourly()
	b.Keep.Hourly = 24
	w.run(s)
	backUp := func(work *api.BackupWork) *api.RepositoryCheck { return w.report(api.RunBackup, work).RepositoryCheck }
	w.report(api.RunVerify, &api.BackupWork{Refuted: true, Error: "job check failed"})
	require.Zero(t, backUp(&api.BackupWork{}).Parts, "the repository isn't to blame")
	w.report(api.RunVerify, &api.BackupWork{})
	backUp(&api.BackupWork{})
	old := w.report(api.RunVerify, &api.BackupWork{Refuted: true, Error: restic.ErrDamaged.Error()}).Backup
	require.Contains(t, w.status().Advice, "`orch backup run app/data` tries to repair")

	corrupt := &api.RepositoryDamage{Found: "wrong", Corrupt: []string{"data/ab/abcd"}}
	require.EqualValues(t, 1, backUp(&api.BackupWork{Damage: corrupt}).Parts)
	require.EqualValues(t, 1, backUp(&api.BackupWork{Error: "it took too long"}).Parts)
	require.Zero(t, backUp(&api.BackupWork{}).Parts)
	require.Equal(t, api.BackupRefuted, w.status().State)
	require.Contains(t, w.status().Problem, "data/ab/abcd")

	backUp(&api.BackupWork{Damage: &api.RepositoryDamage{Found: "gone", Broken: []string{old.ShortID()}}})
	require.Equal(t, api.BackupOK, w.status().State)
	c := backUp(&api.BackupWork{})
	require.Zero(t, c.Parts)
	require.Equal(t, []string{old.ShortID()}, c.Broken)
	require.Len(t, c.Whole, len(backup.Unexpired(w.view(), data))-2)
}

func TestACheckThatCannotRunDoesNotPreventAllBackups(t *testing.T) {
	for failure, isChecked := range map[string]bool{"signal: killed": false, restic.ErrDamaged.Error(): true} {
		w := newWorld(t)
		s, _ := hourly()
		w.run(s)
		for range 3 {
			require.NotNil(t, w.report(api.RunBackup, &api.BackupWork{Error: failure}).RepositoryCheck)
		}
		require.Equal(t, isChecked, w.report(api.RunBackup, &api.BackupWork{}).RepositoryCheck != nil, failure)
	}
}

func TestAFailedReadIsAProblemUntilOneSucceeds(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	// More runs than stay, none of which says anything about the target.
	requireAfterOtherRuns := func(state string) {
		t.Helper()
		for range 4 {
			w.report(api.RunVerify, &api.BackupWork{Error: "the disk has no room"})
		}
		w.must(w.RunBackup(&api.RunBackupRequest{Subject: data, Kind: api.RunVerify}))
		w.must(w.ChangeBackups(backup.Cancel(w.view(), data, "ann", w.Now)))
		w.report(api.RunBackup, &api.BackupWork{})
		require.Equal(t, state, w.status().State)
	}
	requireAfterOtherRuns(api.BackupOK)
	w.report(api.RunVerify, &api.BackupWork{Error: "archived", Unreadable: true})
	requireAfterOtherRuns(api.BackupFailing)
	require.Equal(t, "the last attempt to read a backup failed: archived", w.status().Problem)
	w.report(api.RunVerify, &api.BackupWork{})
	require.Equal(t, api.BackupOK, w.status().State)
}

func TestAFailedRestoreIsAProblemUntilAReadSucceeds(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	w.TargetFault("offsite", "archived")
	_, err := w.Restore(&api.RestoreVolumeRequest{Volume: data})
	w.must(err)
	w.pass(time.Minute)
	require.Equal(t, api.BackupFailing, w.status().State)
	w.report(api.RunVerify, &api.BackupWork{})
	for range 4 { // the failed restore stays, and so must the run that has settled it
		w.report(api.RunVerify, &api.BackupWork{Error: "the disk has no room"})
	}
	require.Equal(t, api.BackupOK, w.status().State)
}

func TestAllBackupsCanBeGivenUpOnceTheirKeysAreLost(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	w.report(api.RunBackup, &api.BackupWork{Error: "down"})
	_, err := backup.Delete(w.view(), data, nil, w.Now)
	require.ErrorContains(t, err, "is still being backed up")
	w.report(api.RunBackup, &api.BackupWork{Error: restic.ErrKeyless.Error()})
	require.True(t, w.view().HasBackupsOnTarget(data, "offsite"))
	w.must(w.ChangeBackups(backup.Delete(w.view(), data, nil, w.Now)))
	require.False(t, w.view().HasBackupsOnTarget(data, "offsite"))
}

func TestTheCodeOfAnErrorCountsAndNotItsWording(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	quoted := "the job has printed: the repository is damaged"
	w.report(api.RunVerify, &api.BackupWork{Refuted: true, Error: quoted, ErrorCode: api.BackupErrorOther})
	require.NotContains(t, w.status().Advice, "tries to repair")

	w.report(api.RunVerify, &api.BackupWork{Refuted: true, Error: "any wording", ErrorCode: api.BackupErrorDamaged})
	require.Contains(t, w.status().Advice, "tries to repair")
	require.Equal(t, api.AdviceRunBackup, w.status().AdviceCode)

	run := w.report(api.RunBackup, &api.BackupWork{Error: "any wording", ErrorCode: api.BackupErrorKeyless})
	require.EqualValues(t, 1, run.RepositoryCheck.Parts)
	w.must(w.ChangeBackups(backup.Delete(w.view(), data, nil, w.Now)))
}

func TestARetryThatReadsNoDataLeavesTheRepairDue(t *testing.T) {
	afterRetry := func(failures int) world {
		w := newWorld(t)
		s, b := hourly()
		b.Keep.Hourly = 48
		w.run(s)
		w.report(api.RunVerify, &api.BackupWork{Refuted: true, Error: "bad", ErrorCode: api.BackupErrorDamaged})
		for range failures {
			w.report(api.RunBackup, &api.BackupWork{Error: "the target is down"})
		}
		require.Zero(t, w.report(api.RunBackup, &api.BackupWork{}).RepositoryCheck.GetParts())
		return w
	}
	for _, failures := range []int{1, 3} {
		w := afterRetry(failures)
		require.EqualValues(t, 1, w.report(api.RunBackup, &api.BackupWork{}).RepositoryCheck.GetParts())
		require.Zero(t, w.report(api.RunBackup, &api.BackupWork{}).RepositoryCheck.GetParts(), "it is repaired")
	}

	w := afterRetry(1)
	for range 26 {
		w.report(api.RunBackup, &api.BackupWork{Error: "it took too long"})
		w.report(api.RunBackup, &api.BackupWork{})
	}
	parts := w.report(api.RunBackup, &api.BackupWork{}).RepositoryCheck.GetParts()
	require.NotEqualValues(t, 1, parts, "a read that never finishes is given up")
}
