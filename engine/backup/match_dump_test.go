package backup_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/volume"
)

// runWebOnPostgresImage makes the uploads rank as a database, although their writer is a client of the real one.
func runWebOnPostgresImage(s *api.StackSpec) {
	web := s.Services[1]
	web.Task.Image = "postgres:17"
	web.DependsOn = []*api.Dependency{{Service: "db", Condition: api.ConditionReady}}
}

// backUpAlone backs up one volume, lets two minutes pass, and returns that backup.
func (w world) backUpAlone(id string) *api.Backup {
	w.must(w.RunBackup(&api.RunBackupRequest{Subject: id, Kind: api.RunBackup}))
	w.pass(2 * time.Minute)
	return backup.Unexpired(w.view(), id)[0]
}

func restoreToJustAfter(b *api.Backup) *api.RestoreVolumeRequest {
	return &api.RestoreVolumeRequest{Volume: "app", At: timestamppb.New(b.TakenAt.AsTime().Add(time.Second))}
}

// planInGap plans a request for a history that lacks the last ten minutes, except for the very last one.
func (w world) planInGap(r *api.RestoreVolumeRequest) (*backup.Restoration, error) {
	return w.planWithSpans(r, w.spanAgo("old", 80, 10), w.spanAgo("new", 1, 0))
}

func backupIDs(plan *backup.Restoration) (ids []string) {
	for _, v := range plan.Volumes {
		ids = append(ids, v.Backup.Id)
	}
	return ids
}

func TestFilesMatchTheDumpThatStandsInForAReplay(t *testing.T) {
	for name, edit := range map[string]func(*api.StackSpec){
		"plain files": func(*api.StackSpec) {}, "files that rank as a database": runWebOnPostgresImage,
	} {
		t.Run(name, func(t *testing.T) {
			w := journaledBlog(t, edit)
			dump := w.backUpAlone(data)
			r := restoreToJustAfter(dump)
			plan := w.accepted(w.planInGap(r))
			require.Equal(t, []string{dump.Id}, backupIDs(plan))
			require.Regexp(t, "instead of a replay.*app/uploads keeps its present data", plan.Warnings)

			later := w.backUpAlone(uploads)
			plan = w.accepted(w.planInGap(r))
			require.Equal(t, []string{dump.Id, later.Id}, backupIDs(plan))
			require.Regexp(t, "app/uploads gets its first backup after.*were deleted", plan.Warnings)

			r.Expected = backupIDs(plan)
			require.Equal(t, r.Expected, backupIDs(w.accepted(w.planInGap(r))))
		})
	}
}

func TestADumpKeepsTheFilesOfItsSetEvenIfTheyAreFewer(t *testing.T) {
	w := journaledBlog(t)
	w.editNewest(uploads, func(b *api.Backup) { b.Files += 1000 })
	dump := w.backUpAlone(data)
	files := w.backUpAlone(uploads)
	plan := w.accepted(w.planInGap(restoreToJustAfter(files)))
	require.Equal(t, []string{dump.Id, files.Id}, backupIDs(plan))
}

func TestADumpThatWasStillBeingTakenGetsAWarning(t *testing.T) {
	w := journaledBlog(t)
	dump := w.backUpAlone(data)
	w.editNewest(data, func(b *api.Backup) {
		b.Spec.Consistency = api.ConsistencyDump
		b.Took = durationpb.New(5 * time.Second)
	})
	require.Regexp(t, "was still being taken", w.accepted(w.planInGap(restoreToJustAfter(dump))).Warnings)
}

func TestARestoreFromADumpPausesNothingAndIsReversedAsAWhole(t *testing.T) {
	w := journaledBlog(t)
	earlierDump := w.backUpAlone(data)
	r := restoreToJustAfter(w.backUpAlone(data))
	w.backUpAlone(uploads)
	plan := w.accepted(w.planInGap(r))
	require.Len(t, plan.Volumes, 2)
	require.Empty(t, plan.Operation.Pauses)
	require.Regexp(t, "the stack isn't paused", plan.Warnings)

	w.must(w.ChangeBackups(plan.Changes(), nil))
	require.Nil(t, w.accepted(w.planInGap(r)).Change, "a repeated command follows")
	_, err := w.planInGap(restoreToJustAfter(earlierDump))
	require.ErrorContains(t, err, "in progress", "the files get the same backup, but the database doesn't")

	w.pass(5 * time.Minute)
	requireRestored := func(want bool) {
		for _, id := range []string{data, uploads} {
			for _, row := range w.view().Copies(id) {
				isRestored := row.Generation > 0
				require.Equal(t, isRestored == want, !row.InTrash(), id)
			}
		}
	}
	requireRestored(true)
	w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
	requireRestored(false)
}
