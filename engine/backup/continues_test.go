package backup_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/simulate"
	"orch/engine/volume"
)

// In each sequence, T is the time that the stack goes back to in the end. The files must get the backup that the step
// in capitals causes. Without one, they must keep their present data.
func TestFilesComeFromTheDataThatWasInUse(t *testing.T) {
	for _, steps := range []string{
		"move T BACKUP restore undelete",
		"move T restore UNDELETE",
		"move T restore backup UNDELETE",
		"move T BACKUP restore purge",
		"recover T BACKUP restore undelete",
		"recover purge T BACKUP restore undelete",
		"recover purge T restore UNDELETE",
		"restore T BACKUP restore undelete",
		"T move BACKUP restore",
		"T move BACKUP restore undelete",
		"T move BACKUP recover",
		"T move BACKUP recover purge",
		"T move purge BACKUP restore",
		"T restore undelete move",
		"T restore backup UNDELETE move backup",
		"T restore undelete BACKUP restore",
		"T move BACKUP undelete",
		"T move undelete",
		"T move undelete UNDELETE",
		"restore T undelete UNDELETE",
		"restore T undelete backup UNDELETE undelete",
	} {
		t.Run(steps, func(t *testing.T) {
			w := journaledBlog(t)
			r, want := w.takeUploadsThrough(steps)
			chosen, warnings := w.planFiles(r)
			require.Equal(t, want.GetId(), chosen.GetId(), warnings)
			require.Regexp(t, "app/uploads (gets its first backup after|keeps its present data)", warnings)
		})
	}
}

func TestFilesNeverComeFromDataThatWasNotInUse(t *testing.T) {
	for _, steps := range []string{
		"BACKUP T restore backup",
		"BACKUP T restore backup purge",
		"BACKUP T restore purge move purge backup",
		"BACKUP T restore backup restore undelete purge",
		"BACKUP T restore backup restore purge",
		"BACKUP T recover purge backup restore undelete",
		"restore backup UNDELETE T restore backup",
		"restore BACKUP T undelete backup",
		"move BACKUP T undelete backup",
	} {
		t.Run(steps, func(t *testing.T) {
			w := journaledBlog(t)
			r, want := w.takeUploadsThrough(steps)
			chosen, warnings := w.planFiles(r)
			require.Equal(t, want.Id, chosen.GetId(), warnings)
			require.Regexp(t, "app/uploads gets its last backup before", warnings)
		})
	}
}

// takeUploadsThrough runs some steps. It returns a request for the time of the step T, and the newest backup
// after the step in capitals, if any.
func (w world) takeUploadsThrough(steps string) (r *api.RestoreVolumeRequest, marked *api.Backup) {
	for step := range strings.FieldsSeq(steps) {
		switch strings.ToLower(step) {
		case "t":
			r = &api.RestoreVolumeRequest{Volume: "app", At: w.minutesAgo(0)}
		case "backup":
			w.must(w.RunBackup(&api.RunBackupRequest{Subject: uploads, Kind: api.RunBackup}))
		case "move":
			w.must(w.Move(simulate.Move{Volume: uploads, To: "d"}))
		case "restore":
			w.accepted(w.Restore(&api.RestoreVolumeRequest{Volume: uploads}))
		case "recover":
			w.loseNodesOf(uploads)
			w.accepted(w.Restore(recoveryOf(uploads)))
		case "undelete":
			w.must(w.Act(volume.Undelete, &api.VolumeRequest{Volume: "app"}))
		case "purge":
			w.forgetTrash()
		}
		w.pass(2 * time.Minute)
		if step != "T" && step == strings.ToUpper(step) {
			marked = backup.Unexpired(w.view(), uploads)[0]
		}
	}
	return r, marked
}

// forgetTrash deletes the rows in the trash, as their nodes would have after a purge.
func (w world) forgetTrash() {
	_, err := w.Propose(volume.Command(&api.ChangeVolumes{Delete: w.view().TrashedVolumes()}))
	w.must(err)
}

// planFiles returns the backup that the uploads get in a replay of the stack, or nil, and the plan's warnings.
func (w world) planFiles(r *api.RestoreVolumeRequest) (*api.Backup, []string) {
	plan := w.accepted(w.planWithSpans(r, w.spanAgo("s", 80, 0)))
	for _, restored := range plan.Volumes {
		if restored.Backup.GetSubject() == uploads {
			return restored.Backup, plan.Warnings
		}
	}
	return nil, plan.Warnings
}

func TestABackupOfAPurgedCopyMayBeOfOtherData(t *testing.T) {
	for steps, isInDoubt := range map[string]bool{"T backup restore": false, "T backup restore purge": true} {
		w := journaledBlog(t)
		r, _ := w.takeUploadsThrough(steps)
		_, warnings := w.planFiles(r)
		require.Equal(t, isInDoubt, strings.Contains(strings.Join(warnings, " "), "may be of other data"), steps)
	}
}
