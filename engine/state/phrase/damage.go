package phrase

import (
	"fmt"
	"strings"

	"orch/engine/api"
)

// Damage says what the check of its repository has found in a run, and what is left to do. It returns "" if the
// check has found nothing.
func Damage(run *api.BackupRun) string {
	d := run.GetWork().GetDamage()
	if d == nil {
		return ""
	}
	if len(d.Corrupt) > 0 {
		problem, advice := CorruptFiles(run.Subject, run.Target, d.Corrupt)
		return problem + "; " + advice
	}
	text := fmt.Sprintf("the repository was damaged (restic: %s), and has been repaired", d.Found)
	switch len(d.Broken) {
	case 0:
		return text
	case 1:
		text += ", but 1 earlier backup lacks data"
	default:
		text += fmt.Sprintf(", but %d earlier backups lack data", len(d.Broken))
	}
	return fmt.Sprintf("%s; no space is freed there until you run `orch backup rm %s %s`",
		text, run.Subject, strings.Join(d.Broken, " "))
}

// CorruptFiles describes a repository with files that restic can neither read nor remove.
func CorruptFiles(subject, target string, files []string) (problem, advice string) {
	problem = "the repository has corrupt files, on which any backup may depend: "
	if !api.HasCorruptData(files) {
		problem = "no backup expires while the repository has snapshots that are corrupt, or were written with other " +
			"keys than it has now: "
	}
	return problem + strings.Join(files, ", "),
		fmt.Sprintf("move them out of the folder %s on target %q, then run `orch backup run %s`",
			api.RepositoryPath(subject), target, subject)
}
