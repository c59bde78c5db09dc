package clusterapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/monitor/event"
	"orch/engine/monitor/problem"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/verdict"
)

// withData gives db a volume.
func (d *refreshDesk) withData(backup *api.BackupSpec) {
	d.playbook.Volumes = []*api.VolumeSpec{{Name: "data", Backup: backup}}
	db := spec.Find(d.playbook.Services, "db")
	db.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "data", Target: "/data"}}
	db.Update.Order = api.OrderStopFirst
}

func (d *refreshDesk) withBackups() {
	require.NoError(d, d.world.AddTarget("off", 0))
	d.withData(&api.BackupSpec{
		Target: "off", Service: "db", Every: durationpb.New(24 * time.Hour), Consistency: api.ConsistencyLive,
		MaxPause: durationpb.New(time.Minute), Timeout: durationpb.New(time.Hour), Keep: &api.BackupKeep{Daily: 5},
	})
}

// recordEvents returns a function that returns the messages of the events since.
func (d *refreshDesk) recordEvents() func() string {
	ring := event.NewRing()
	ring.View = d.View
	d.world.Committed = func(_ state.View, deltas []state.Delta) error {
		ring.Add([]state.Change{{Time: d.world.Now, Deltas: deltas}})
		return nil
	}
	return func() (text string) {
		events, _, _ := ring.Since(0)
		for _, e := range events {
			if strings.HasPrefix(e.Type, "release.") {
				text += e.Type + ": " + e.Message + "\n"
			}
		}
		return text
	}
}

// doctor returns the findings about the stack.
func (d *refreshDesk) doctor() (text string) {
	s := verdict.NewJudge(d.View(), d.world.Now).Stack("s")
	ev := &problem.Evidence{
		Now: d.world.Now, Info: &api.InfoResponse{Leader: "a"}, Stacks: []*api.StackStatus{s},
		RestoreAdvice: map[string]string{"s": verdict.RestoreAdvice(s, d.View().Releases("s"))},
	}
	for _, f := range ev.Examine() {
		text += fmt.Sprintf("%s: %s: %s\n", f.Code, f.Problem, f.Advice)
	}
	return text
}

func TestARefreshTakesASnapshotAndRecordsRecentBackups(t *testing.T) {
	d := newRefreshDesk(t)
	d.world.JumpClock(time.Since(d.world.Now) - time.Hour) // a draft goes by the real clock
	d.withData(nil)
	d.redeploy()
	d.withBackups()
	d.redeploy()
	d.world.JumpClock(time.Since(d.world.Now))
	require.NoError(t, d.world.RunBackup(&api.RunBackupRequest{Subject: "s/data", Kind: api.RunBackup}))
	d.settle()
	d.push("db:1", 4)
	r := d.refresh()
	require.Empty(t, r.Warnings)
	require.Equal(t, []string{"data"}, d.View().Release("s", r.Release).Snapshots)
	require.Equal(t, d.View().BackupsOf("s/data")[0].Id, d.View().Release("s", r.Release).Refresh.Backups[0].Id)
}

func TestARefreshWarnsOfAWritableHostFolder(t *testing.T) {
	d := newRefreshDesk(t)
	db := spec.Find(d.playbook.Services, "db")
	db.Task.Mounts = []*api.Mount{
		{Type: api.MountBind, Source: "/srv/db", Target: "/data"},
		{Type: api.MountBind, Source: "/srv/config", Target: "/config", ReadOnly: true},
	}
	db.Update.Order = api.OrderStopFirst
	d.redeploy()
	d.push("db:1", 2)
	require.Equal(t, []string{"warning: db writes to the host folder /srv/db, which orch can't back up. " +
		"A rollback doesn't undo what the new image writes: copy the folder first."}, d.refresh().Warnings)
}

// The new image marks the data, so that the old one doesn't start on it.
func TestAFailedRefreshNamesItsBackup(t *testing.T) {
	const oldImage, newImage = "db:1@sha256:1", "db:1@sha256:2"
	for name, c := range map[string]struct {
		broken       []string
		needsRestore bool
	}{
		"the rollback works":            {[]string{newImage}, false},
		"neither image starts":          {[]string{newImage, oldImage}, true},
		"db is kept on its new version": {[]string{"web:1@sha256:2", oldImage}, true},
	} {
		t.Run(name, func(t *testing.T) {
			d := newRefreshDesk(t)
			d.playbook.Services = d.playbook.Services[1:]
			d.playbook.OnFailure, d.playbook.MaxParallel = api.OnFailureRollback, 1
			d.withBackups()
			d.redeploy()
			require.NoError(t, d.world.RunBackup(&api.RunBackupRequest{Subject: "s/data", Kind: api.RunBackup}))
			d.settle()
			backup := d.View().BackupsOf("s/data")[0]
			events := d.recordEvents()

			b := &draft.Builder{View: d.View}
			refresh, err := b.Refresh(t.Context(), "s", draft.RefreshOptions{
				Images: []string{newImage, "web:1@sha256:2"},
				Record: &api.Refresh{Automatic: true, Backups: []*api.RefreshBackup{{Volume: "s/data", Id: backup.Id}}},
			})
			require.NoError(t, err)
			d.world.Break(c.broken[0], "exit 1", -1, -1)
			for _, image := range c.broken[1:] {
				d.world.Break(image, "the data is from a newer version", -1, -1)
			}
			d.commit(refresh.Command("orch"))
			require.NoError(t, d.world.Advance(time.Hour))

			restore := fmt.Sprintf("run `orch stack stop s`, then `orch volume restore s/data --backup %s`, then "+
				"`orch stack rollback s 1`", backup.ShortID())
			require.Contains(t, events(), "an automatic refresh")
			if !c.needsRestore {
				require.Equal(t, api.OutcomeRolledBack, d.View().Release("s", 2).Outcome)
				require.NotContains(t, events()+d.doctor(), "restore")
				d.world.Break(oldImage, "another fault", -1, -1)
				d.world.EndTask(d.View().TasksOf("s/db")[len(d.View().TasksOf("s/db"))-1].Id, "another fault")
				require.NoError(t, d.world.Advance(time.Hour))
				require.Contains(t, d.doctor(), "another fault")
				require.NotContains(t, d.doctor(), "restore")
				return
			}
			require.Contains(t, events(), restore)
			require.Contains(t, d.doctor(), restore)

			if c.broken[0] == newImage { // its rollback has paused
				require.NoError(t, d.world.Signal("s/db", api.SignalResume))
				require.NoError(t, d.world.Advance(5*time.Second))
				require.Contains(t, d.doctor(), restore)
				require.NoError(t, d.world.Advance(time.Hour))
			}

			require.NoError(t, d.world.SetStack("s", api.StackStop))
			d.settle()
			require.NoError(t, errorOf(d.world.Restore(
				&api.RestoreVolumeRequest{Volume: "s/data", Backup: backup.ShortID()})))
			d.settle()
			d.world.Mend(oldImage)
			back, err := b.Rollback(t.Context(), "s", 1)
			require.NoError(t, err)
			require.NoError(t, back.SetPace(d.View(), ""))
			require.True(t, back.IsNeeded(d.View()))
			d.commit(back.Command("ann"))
			require.NoError(t, d.world.Advance(time.Hour))
			d.runs("db", oldImage)
			v := verdict.OfStack(verdict.NewJudge(d.View(), d.world.Now).Stack("s"))
			require.Equal(t, api.HealthOK, v.Health.State)
			require.False(t, v.NeedsOperator())
		})
	}
}

func TestTheWayBackFromARefreshSparesAnArchiveThatWorks(t *testing.T) {
	d := newRefreshDesk(t)
	d.playbook.Services = d.playbook.Services[1:]
	d.withBackups()
	backup := proto.CloneOf(d.playbook.Volumes[0].Backup)
	backup.Service = "db-archive"
	d.playbook.Volumes = append(d.playbook.Volumes, &api.VolumeSpec{Name: "log", Backup: backup})
	archive := spec.Find(d.playbook.Services, "web") // it becomes what postgres() declares
	archive.Name = "db-archive"
	archive.Task.Command = []string{"/opt/orch/archive/receive.sh"}
	archive.Task.Env = map[string]string{"ORCH_PG_ARCHIVE": "/data"}
	archive.Task.Mounts = []*api.Mount{{Type: api.MountVolume, Source: "log", Target: "/data"}}
	archive.Update.Order = api.OrderStopFirst
	d.redeploy()

	backups := []*api.RefreshBackup{{Volume: "s/log", Id: "11111111"}, {Volume: "s/data", Id: "22222222"}}
	refresh, err := (&draft.Builder{View: d.View}).Refresh(t.Context(), "s", draft.RefreshOptions{
		Images: []string{"db:1@sha256:2", "web:1@sha256:2"}, Record: &api.Refresh{Backups: backups},
	})
	require.NoError(t, err)
	d.world.Break("db:1@sha256:1", "the data is from a newer version", -1, -1)
	d.world.Break("db:1@sha256:2", "exit 1", -1, -1)
	d.commit(refresh.Command("orch"))
	require.NoError(t, d.world.Advance(time.Hour))
	require.Regexp(t, "restore s/data --backup 22222222.*rollback s 1.*the archive keeps the later commits", d.doctor())
	require.NotContains(t, d.doctor(), "restore s/log")
}
