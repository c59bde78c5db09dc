package simulate

import (
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/state/phrase"
)

// BackupTime is the layout of times in texts about backups.
const BackupTime = "Jan 2 15:04:05"

// runText describes the change of a run. before may be nil. Backups of the cluster's state follow most other changes
// and would drown them out, so they are left out.
func (w *World) runText(before, after *api.BackupRun) string {
	label := fmt.Sprintf("@ %s %s: %s", w.Now.Format(BackupTime), SubjectLabel(after.Subject, after.Copy), after.Kind)
	switch {
	case after.Subject == api.ClusterSubject:
		return ""
	case !after.Open() && (before == nil || before.Open()):
		return strings.TrimSuffix(fmt.Sprintf("%s %s: %s", label, after.Outcome, phrase.Reason(after)), ": ")
	case backup.IsQueued(after):
		return label + " is queued"
	case after.Open() && (before == nil || backup.IsQueued(before)):
		return label + " begins on " + after.NodeName
	}
	return ""
}

// SubjectLabel names what is backed up, and which copy of the volume if there are several.
func SubjectLabel(subject, copy string) string {
	if copy == "" {
		return subject
	}
	return subject + " (" + copy + ")"
}
