package state

import (
	"orch/engine/api"
	"orch/engine/spec"
)

// RunsTasks reports whether the node of a run starts scratch tasks: to load a dump, replay a history or verify data.
// Those are temporary tasks that work on the restored data, outside of any slot.
func RunsTasks(run *api.BackupRun) bool {
	isDump := run.Backup.GetSpec().GetConsistency() == api.ConsistencyDump
	switch run.Kind {
	case api.RunRestore:
		return isDump || run.Replay != nil
	case api.RunVerify:
		return isDump || run.Spec.GetVerify() != ""
	default:
		return false
	}
}

// ScratchServices returns the services whose tasks a node may start for its runs, and so needs the images of.
func (v View) ScratchServices(node string) (all []*api.Service) {
	for _, run := range v.BackupRunsAt(node) {
		if !RunsTasks(run) {
			continue
		}
		if run.Replay != nil {
			if _, replayer, err := v.ReplayerOf(run); err == nil {
				all = append(all, replayer.Service)
			}
			continue
		}
		if l, err := v.LoaderOf(run); err == nil { // without a loader, there is no image to provide
			all = append(all, l.Service)
		}
		// Verify names the job that checks the restored data, if there is one.
		if job := v.Service(spec.ServiceID(api.StackOfSubject(run.Subject), run.Spec.GetVerify())); job != nil {
			all = append(all, job)
		}
	}
	return all
}
