package backup_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/volume"
)

func (w world) hasBackup(id, shortID string) bool {
	return slices.ContainsFunc(backup.Unexpired(w.view(), id), func(b *api.Backup) bool {
		return b.ShortID() == shortID
	})
}

// The files keep their data, so their next backup has the same generation, and would replace the one in the warning.
func TestTheBackupThatAWarningNamesStays(t *testing.T) {
	w := journaledBlog(t)
	plan := w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(1)}))
	warnings := strings.Join(plan.Warnings, "\n")
	named := regexp.MustCompile(`restore app/uploads --backup (\w+)`).FindStringSubmatch(warnings)
	require.NotNil(t, named, warnings)
	w.pass(4 * time.Hour)
	require.True(t, w.hasBackup(uploads, named[1]))
	require.Contains(t, warnings, "stays for 48 hours after this restore")
}

func TestBackupsFromBeforeAReplacementStayAsLongAsTheTrash(t *testing.T) {
	restore := func(w world) { w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: data})) }
	for name, replace := range map[string]func(world){
		"restore": restore,
		"recovery": func(w world) {
			w.loseNodesOf(data)
			w.accepted(w.Restore(recoveryOf(data)))
		},
		"cancelled restore": func(w world) {
			w.TargetFault("offsite", simulate.Hangs)
			restore(w)
			w.must(w.Cancel(data))
			w.TargetFault("offsite", "")
		},
		"undelete": func(w world) {
			restore(w)
			w.pass(10 * time.Hour)
			w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
		},
		"restore, purge and move": func(w world) {
			restore(w)
			w.pass(time.Minute)
			w.forgetTrash()
			w.must(w.NodeUp(&api.Node{Id: "c"}))
			w.must(w.Move(simulate.Move{Volume: data, To: "c"}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			s, _ := hourly()
			w.run(s)
			w.pass(3*time.Hour + 10*time.Minute)
			replace(w)
			before := backup.Unexpired(w.view(), data)
			w.pass(api.TrashFor - time.Minute)
			for _, b := range before {
				require.True(t, w.hasBackup(data, b.ShortID()), "the backup of %s", b.TakenAt.AsTime())
			}
			w.pass(2 * time.Hour)
			require.Len(t, backup.Unexpired(w.view(), data), 2)
		})
	}
}

func TestAMoveKeepsNoBackups(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	w.pass(3 * time.Hour)
	w.must(w.NodeUp(&api.Node{Id: "c"}))
	w.must(w.Move(simulate.Move{Volume: data, To: "c"}))
	w.pass(4 * time.Hour)
	require.Len(t, backup.Unexpired(w.view(), data), 2)
}

func TestBackupsExpireAlthoughAStackIsRestoredEveryDay(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	oldest := w.status().Last.ShortID()
	for range 10 {
		w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: data}))
		w.pass(24 * time.Hour)
	}
	require.False(t, w.hasBackup(data, oldest))
}

// A refresh makes do with a recent backup of the schedule, and doctor names that one if the refresh fails.
func TestTheBackupFromBeforeARefreshStays(t *testing.T) {
	w := newWorld(t)
	s, _ := hourly()
	w.run(s)
	recorded := w.status().Last
	current := w.view().Release("app", 1)
	refresh := &api.Release{
		Stack: "app", Spec: current.Spec,
		Refresh: &api.Refresh{Backups: []*api.RefreshBackup{{Volume: data, Id: recorded.Id}}},
	}
	_, err := w.Propose(&api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
		Release: refresh, BaseRelease: 1, Versions: map[string]string{"db": w.view().Service("app/db").Version},
	}}})
	w.must(err)
	w.pass(api.TrashFor - time.Minute)
	require.True(t, w.hasBackup(data, recorded.ShortID()))
	w.pass(2 * time.Hour)
	require.False(t, w.hasBackup(data, recorded.ShortID()))
}
