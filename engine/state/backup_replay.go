package state

import (
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
)

// CaptureID returns the id of the run that backs up a history for a restore. Both have the history as their subject.
func CaptureID(restore *api.BackupRun) string { return restore.Id + "-capture" }

// RestoredFrom returns the id of the volume whose data a row's operation restores. That is only another volume with
// --as: a replay reads the backup of a history, but yields the row's own data.
func RestoredFrom(row *api.Volume) string {
	if row.GetOperation().GetReplay() != nil {
		return row.Id
	}
	return row.GetOperation().GetRunSubject()
}

// CheckCanReplay returns an error if a node's agent would ignore a replay, and take the history's files for the data.
func CheckCanReplay(n *api.Node) error {
	if n.GetFacts().GetCommandSet() < ReplaysHistories {
		return fmt.Errorf("node %q runs an older orch, which can't replay a history: `orch upgrade` upgrades it",
			n.GetName())
	}
	return nil
}

// ReplayerOf returns the history that a restore replays, and the service in a copy of whose task that happens. The
// service doesn't have to run.
func (v View) ReplayerOf(run *api.BackupRun) (*spec.History, *Loader, error) {
	if history := v.HistoryIn(run.Subject); history != nil {
		for _, l := range v.loadersOf(run.Subject, run.Backup, run.NodeName) {
			if l.Service.Name == history.Service {
				l.Names.ID = run.Subject + "#" + run.Id // stands in for the id of a task
				return history, l, nil
			}
		}
	}
	return nil, nil, fmt.Errorf("no service of stack %s keeps a history in %q: deploy a playbook with it first",
		api.StackOfSubject(run.Subject), run.Subject)
}
