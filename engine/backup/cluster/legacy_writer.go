// Legacy: a cluster that still has engines of command set 11 can't record another writer.

package cluster

import "orch/engine/state"

// storesOtherWriter is the command set that has BackupWork.other_writer.
const storesOtherWriter = 12

// storableOtherWriter returns the description of another writer. If the log would refuse it, it is logged instead.
func (l *Loop) storableOtherWriter(v state.View, target, other string) string {
	if other != "" && v.Cluster().GetVersion() < storesOtherWriter {
		l.Logger.Warn("another cluster writes to a backup target", "target", target, "found", other)
		return ""
	}
	return other
}
