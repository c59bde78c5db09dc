package backup_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/volume"
)

const week = 7 * 24 * time.Hour

// preview returns the stack of hourly with a ttl of 90 minutes.
func preview() *api.StackSpec {
	s, _ := hourly()
	s.Ttl = simulate.Duration(90 * time.Minute)
	return s
}

// afterPreview returns a world in which a preview with two backups and a generated secret has just expired.
func afterPreview(t *testing.T) world {
	w := newWorld(t)
	w.Expires = true
	w.run(preview())
	secret := &api.SecretValue{Stack: "app", Name: "password", Sealed: []byte{1}, OpensVolumes: true}
	_, err := w.Propose(&api.Command{Kind: &api.Command_PutSecret{PutSecret: secret}})
	w.must(err)
	w.pass(90 * time.Minute)
	require.Nil(t, w.view().Stack("app"))
	w.requireUsable(2)
	return w
}

func (w world) requireUsable(n int) {
	w.Helper()
	require.Len(w, backup.Unexpired(w.view(), data), n)
}

// requireAllGoes lets time pass. Then the repository must have been deleted, and no row may name the stack.
func (w world) requireAllGoes() {
	w.Helper()
	isDeleted := false
	w.Committed = func(v state.View, _ []state.Delta) error {
		for _, run := range v.BackupRunsOf(data) {
			isDeleted = isDeleted || run.DeletesRepository && run.Outcome == api.OutcomeSucceeded
		}
		return nil
	}
	w.pass(week)
	require.True(w, isDeleted)
	var all bytes.Buffer
	w.must(w.view().WriteRaftSnapshot(&all))
	require.Contains(w, all.String(), "offsite")
	require.NotContains(w, all.String(), "app")
}

// dispose removes the stack and its volume.
func (w world) dispose() {
	w.Helper()
	w.must(w.SetStack("app", api.StackRemove))
	w.pass(time.Minute)
	if len(w.view().TrashedVolumes()) < len(w.view().Copies(data)) {
		w.must(w.Act(volume.Remove, &api.VolumeRequest{Volume: data}))
	}
	w.pass(week)
}

func TestAPreviewLeavesNothing(t *testing.T) {
	w := afterPreview(t)
	w.must(w.Act(volume.Purge, &api.VolumeRequest{Volume: data}))
	w.pass(47 * time.Hour)
	w.requireUsable(2)
	require.Len(t, w.view().Secrets(), 1)
	require.Contains(t, w.status().Advice, "the backups expire")
	w.requireAllGoes()
}

func TestTheBackupsOfAnUndeletedVolumeStayUntilTheyAreDeleted(t *testing.T) {
	w := afterPreview(t)
	w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: data}))
	w.pass(week)
	require.Contains(t, w.status().Advice, "`orch volume rm "+data+"`")
	c, err := backup.Delete(w.view(), data, nil, w.Now)
	w.must(err)
	_, err = w.Propose(&api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: c}})
	w.must(err)
	w.pass(week)
	_, err = backup.Delete(w.view(), data, nil, w.Now)
	require.EqualError(t, err, `volume "app/data" has no backups`)
}

func TestAPreviewThatEndsDuringItsFirstBackupLeavesNothing(t *testing.T) {
	w := newWorld(t)
	w.TargetFault("offsite", simulate.Hangs)
	w.run(preview())
	w.must(w.SetStack("app", api.StackRemove))
	w.TargetFault("offsite", "")
	w.requireAllGoes()
}

func TestAReturningPreviewStopsTheCountdown(t *testing.T) {
	w := afterPreview(t)
	w.must(w.Act(volume.Purge, &api.VolumeRequest{Volume: data}))
	w.pass(47 * time.Hour)
	decided, _ := backup.Next(w.view(), w.Now.Add(2*time.Hour))
	expiry := decided[len(decided)-1]
	require.NotNil(t, expiry.GetChangeBackups().Put[0].ExpiredAt)
	w.run(&api.StackSpec{Name: "app", Ttl: simulate.Duration(time.Hour)})
	_, err := w.Propose(expiry)
	require.ErrorContains(t, err, "have changed meanwhile")
	w.pass(48 * time.Hour)
	w.requireUsable(2)
	w.requireAllGoes()
}

func TestPermanentBackupsOnlyGoWhenAnAdminAsks(t *testing.T) {
	permanent, _ := hourly()
	for name, history := range map[string]func(world){
		"no ttl":             func(w world) { w.run(permanent) },
		"the ttl is dropped": func(w world) { w.run(preview()); w.run(permanent) },
		"the ttl is dropped during the backup": func(w world) {
			w.Data = map[string]simulate.Data{data: {Size: 300 << 20}}
			w.Link = 1 << 20
			w.run(preview())
			require.Len(w, w.openRuns(api.RunBackup), 1)
			w.run(permanent)
			w.Link = 0
			w.pass(5 * time.Minute)
		},
		"it returns without a ttl": func(w world) {
			w.run(preview())
			w.must(w.SetStack("app", api.StackRemove))
			w.pass(time.Hour)
			w.run(&api.StackSpec{Name: "app"})
		},
		"a preview takes the name": func(w world) {
			w.run(permanent)
			w.dispose()
			w.run(preview())
			w.pass(time.Hour)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			history(w)
			w.dispose()
			w.requireUsable(1)
			require.Contains(t, w.status().Advice, "`orch backup rm app/data --all`")
			w.must(w.ChangeBackups(backup.Delete(w.view(), data, nil, w.Now)))
			w.requireAllGoes()
		})
	}
}

func TestRunsFromBeforeTheUpgradeAreNotDisposable(t *testing.T) {
	w := newWorld(t)
	w.run(preview())
	run := proto.CloneOf(w.view().BackupRunsOf(data)[0])
	run.Id, run.Epoch, run.Disposable = "new", 0, false
	for set, want := range map[uint32]bool{11: false, 12: true} {
		s, c := w.view().Fork(), backup.Command(&api.ChangeBackups{PutRuns: []*api.BackupRun{run}})
		c.Version, c.Time = set, run.EndedAt
		w.must(s.Apply(w.view().Index()+1, c).Err)
		require.Equal(t, want, s.View().BackupRun(data, "new").Disposable)
	}
}

func TestWhatHoldsTheBackupsOfAPreview(t *testing.T) {
	for name, hold := range map[string]func(world){
		"an undeleted volume": func(w world) { w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: data})) },
		"a doubted clock":     func(w world) { w.JumpClock(week) },
		"a restore for another stack": func(w world) {
			w.TargetFault("offsite", simulate.Hangs)
			_, err := w.Restore(&api.RestoreVolumeRequest{Volume: data, As: "shop/copy", Node: "a"})
			w.must(err)
		},
		"a restored cluster": func(w world) {
			_, err := w.Propose(backup.Restored(w.view(), w.Now)[0])
			w.must(err)
		},
		"another cluster": func(w world) {
			run := proto.CloneOf(w.view().BackupRunsOf(api.ClusterSubject)[0])
			run.Kind, run.Work.OtherWriter = api.RunBackup, "fork"
			w.must(w.ChangeBackups(&api.ChangeBackups{PutRuns: []*api.BackupRun{run}}, nil))
			w.TargetFault("offsite", simulate.Hangs)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := afterPreview(t)
			w.pass(47*time.Hour + 45*time.Minute)
			hold(w)
			w.must(w.Advance(30 * time.Minute))
			w.requireUsable(2)
		})
	}
}

func TestADeletionThatKeepsFailingIsReported(t *testing.T) {
	w := afterPreview(t)
	w.TargetFault("offsite", "access denied")
	w.pass(week)
	require.Equal(t, api.BackupFailing, w.status().State)
	require.Contains(t, w.status().Problem, "cannot be removed: access denied")
	w.TargetFault("offsite", "")
	w.requireAllGoes()
}
