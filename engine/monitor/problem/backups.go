package problem

import (
	"fmt"

	"orch/engine/api"
)

// examineBackups adds the backups that are late, failing or refuted, which means that a check has found them bad.
func (ev *Evidence) examineBackups(add func(Finding)) {
	for _, st := range ev.Backups {
		about := "backup of " + st.Subject
		switch {
		case st.State == api.BackupOK, st.State == api.BackupPending, st.State == api.BackupOff:
			continue
		case st.Subject == api.ClusterSubject:
			about = "backup of the cluster's state to " + st.Target
		case st.Copy != "":
			about += fmt.Sprintf(" (%s)", st.Copy)
		}
		f := subject(KindBackup, st.Subject).finding(CodeBackupUnhealthy, st.Problem, st.Advice).called(about)
		f.Steps = st.Steps
		add(f.withEngineAdvice(st).causedBy(ev.backupCause(st)))
	}
}

// backupCause returns the node of a backup's data, if the backup has only been late or failing since that went down.
func (ev *Evidence) backupCause(st *api.BackupStatus) Subject {
	return ev.downNode(func(n *api.Node) bool { return n.Name == st.Node && explainsBackup(n, st) })
}

// explainsBackup reports whether the outage of a node accounts for all that is wrong with a backup.
func explainsBackup(down *api.Node, st *api.BackupStatus) bool {
	downSince := down.StatusSince.AsTime()
	hasFailedRun := false
	for _, run := range st.Runs {
		if run.Outcome != api.OutcomeFailed {
			continue
		}
		if run.NodeId != down.Id || run.EndedAt.AsTime().Before(downSince) {
			return false // this failure has another cause, which would outlast the outage
		}
		hasFailedRun = true
	}
	if st.State == api.BackupLate {
		return st.LateAt.AsTime().After(downSince) // otherwise it was late before the outage
	}
	return st.State == api.BackupFailing && hasFailedRun
}
