package backup_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/engine/volume"
)

func TestFilesThatLookLikeADatabase(t *testing.T) {
	for want, dependencies := range map[string][]*api.Dependency{
		"may be a database.*plain files.*`orch volume export app/uploads --node": nil,

		"gets its first backup after.*48 hours": {{Service: "db", Condition: api.ConditionReady}},
	} {
		w := journaledBlog(t, func(s *api.StackSpec) {
			web := s.Services[1]
			web.Task.Image, web.DependsOn = "postgres:17", dependencies
		})
		r := &api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(50)}
		require.Regexp(t, want, w.accepted(w.planWithSpans(r, w.spanAgo("s", 80, 0))).Warnings)
	}
}

func TestATimeInUndoneDataGetsNoLaterFilesOfOtherData(t *testing.T) {
	w := journaledBlog(t)
	w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(50)}))
	w.pass(5 * time.Minute)
	r := &api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(1)}
	w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
	w.pass(time.Hour)
	w.deleteBackupsOfGeneration(uploads, 1)
	plan := w.accepted(w.planWithSpans(r, w.spanAgo("undone", 64, 60)))
	require.Regexp(t, "app/uploads gets its last backup before.*were written.*--generation 1 ", plan.Warnings)

	w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
	plan = w.accepted(w.planWithSpans(r, w.spanAgo("undone", 64, 60)))
	require.Regexp(t, "app/uploads keeps its present data", plan.Warnings)
}

func (w world) deleteBackupsOfGeneration(id string, generation uint64) {
	for _, b := range backup.Unexpired(w.view(), id) {
		if b.Generation == generation {
			w.must(w.ChangeBackups(backup.Delete(w.view(), id, []string{b.Id}, w.Now)))
		}
	}
}

func TestTheAdvisedNameForOlderFilesIsFree(t *testing.T) {
	w := journaledBlog(t)
	b := backup.Unexpired(w.view(), uploads)[0]
	taken := uploads + "-" + b.ShortID()
	w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: uploads, Backup: b.Id, As: taken}))
	w.pass(time.Minute)
	r := &api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(5)}
	require.Regexp(t, "--as "+taken+"-2`", w.accepted(w.planWithSpans(r, w.spanAgo("s", 80, 0))).Warnings)
}

func TestASmallMismatchIsNotWorthManyCommits(t *testing.T) {
	w := newWorld(t)
	w.run(blog(time.Hour))
	w.pass(10 * time.Minute)
	for _, id := range []string{uploads, data} {
		w.must(w.RunBackup(&api.RunBackupRequest{Subject: id, Kind: api.RunBackup}))
		w.pass(14 * time.Second)
	}
	w.must(w.NodeUp(&api.Node{Id: "c"}))
	w.loseNodesOf(data, uploads)
	_, warnings := w.plan(recoveryOf(data))
	require.Regexp(t, "14s older than the database.*comes back", warnings)
	require.NotRegexp(t, "--backup", warnings)
}

func TestAMoveDoesNotReplaceTheFilesOfATime(t *testing.T) {
	w := journaledBlog(t)
	r := &api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(1)}
	w.must(w.Move(simulate.Move{Volume: uploads, To: "d"}))
	w.pass(5 * time.Minute)
	const kept = "app/uploads keeps its present data"
	require.Regexp(t, kept, w.accepted(w.planWithSpans(r, w.spanAgo("s", 80, 0))).Warnings)

	// A row only records its last operation.
	w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: uploads}))
	w.must(w.Cancel(uploads))
	w.pass(time.Minute)
	require.Regexp(t, kept, w.accepted(w.planWithSpans(r, w.spanAgo("s", 80, 0))).Warnings)
}

func TestUndeletedFilesStillFitTheTimeBeforeTheirRestore(t *testing.T) {
	w := journaledBlog(t)
	r := &api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(1)}
	w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(50)})) // the wrong time
	w.pass(5 * time.Minute)
	spans := []*api.HistorySpan{w.spanAgo("s", 80, 5), w.spanAgo("undone", 4, 0)}
	w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
	require.Regexp(t, "app/uploads keeps its present data", w.accepted(w.planWithSpans(r, spans...)).Warnings)

	w.pass(time.Minute)
	warnings := w.accepted(w.planWithSpans(r, spans...)).Warnings
	require.Regexp(t, "app/uploads gets its first backup after", warnings)
	require.NotRegexp(t, "may be of other data", warnings)
}

func TestThePlanNamesTheRepairOfAnEmptiedVolume(t *testing.T) {
	for _, steps := range []string{"BACKUP T", "BACKUP T backup"} {
		w := journaledBlog(t)
		r, before := w.takeUploadsThrough(steps)
		_, warnings := w.planFiles(r)
		require.Regexp(t, "emptied, `orch volume restore app/uploads --backup "+before.ShortID()+"` .*drops", warnings)
	}
}

func TestOnlyTheFilesOfAnOrphanAreAddedBack(t *testing.T) {
	for id, isFiles := range map[string]bool{uploads: true, data: false, journal: false} {
		w := journaledBlog(t)
		node := w.view().Copies(id)[0].NodeId
		w.loseNodesOf(id)
		w.pass(time.Minute)
		w.accepted(w.Restore(recoveryOf(id)))
		w.pass(5 * time.Minute)
		w.must(w.NodeUp(&api.Node{Id: node}))
		w.pass(time.Minute)

		copies := w.view().Copies(id)
		orphan := copies[slices.IndexFunc(copies, state.IsOrphaned)]
		text := advice.Text(advice.On(w.view(), w.Now).ForVolume(orphan)...)
		require.Contains(t, text, "saves them")
		command := "`orch volume export " + id + " --node " + node + " --generation 0 | orch exec -i "
		require.Equal(t, isFiles, strings.Contains(text, command), text)
	}
}
