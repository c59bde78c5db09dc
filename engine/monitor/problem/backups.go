package problem

import (
	"fmt"

	"orch/engine/api"
)

// examineBackups adds the backups that are late, failing or refuted.
func (p *Evidence) examineBackups(add func(Finding)) {
	for _, st := range p.Backups {
		about := "backup of " + st.Subject
		switch {
		case st.State == api.BackupOK, st.State == api.BackupPending, st.State == api.BackupOff:
			continue
		case st.Subject == api.ClusterSubject:
			about = "backup of the cluster's state to " + st.Target
		case st.Copy != "":
			about += fmt.Sprintf(" (%s)", st.Copy)
		}
		add(subject(KindBackup, st.Subject).finding(CodeBackupUnhealthy, st.Problem, st.Advice).called(about).
			withEngineAdvice(st).causedBy(p.backupCause(st)))
	}
}

// backupCause returns the node of a backup's data, if the backup has only been late or failing since that went down.
func (p *Evidence) backupCause(st *api.BackupStatus) Subject {
	return p.downNode(func(n *api.Node) bool {
		since := n.StatusSince.AsTime()
		isExplained := st.State == api.BackupLate && st.LateAt.AsTime().After(since)
		for _, r := range st.Runs {
			if r.Outcome != api.OutcomeFailed {
				continue
			}
			if r.NodeId != n.Id || r.EndedAt.AsTime().Before(since) {
				return false
			}
			isExplained = isExplained || st.State == api.BackupFailing
		}
		return isExplained && n.Name == st.Node
	})
}
