package bootstrap

import (
	"context"

	"orch/engine/membership/datadir"
)

// markRehearsal writes the datadir.RehearsalFile of a rehearsal's node, which must not have started yet.
func (h *hostRun) markRehearsal(ctx context.Context) error {
	if !h.isRehearsalNode() {
		return nil
	}
	_, err := h.shell.Output(ctx, `cp "$1/membership.json" "$2.new" && mv "$2.new" "$2"`, nil,
		h.DataDir, datadir.RehearsalFile(h.DataDir))
	return err
}

// isRehearsalNode reports whether the host is, or is becoming, a node of a rehearsal.
func (h *hostRun) isRehearsalNode() bool {
	if h.joinsRehearsal {
		return true
	}
	return isInRehearsal(h.restored, h.Facts.nodeID())
}

// isInRehearsal reports whether a record, which may be nil, is of a rehearsal that a node belongs to. The cluster's id
// can't tell, since the real cluster has the same. But a node that the backup lists is one of the real cluster.
func isInRehearsal(record *datadir.Restored, node string) bool {
	return record != nil && record.Rehearsal && record.Node(node) == nil
}

// checkRehearsed returns an error if a host would bring the volumes of an earlier rehearsal into the cluster.
func (r *run) checkRehearsed() error {
	for _, s := range r.all {
		if s.Err != nil || s.Facts.clusterID() != "" || s.Facts.Rehearsed == "" {
			continue
		}
		// The volumes carry the real cluster's id, so only that cluster would take them for its own. Which id a restore
		// brings isn't known until the backup is read, so every restore is refused.
		if r.Restore != nil || r.id == s.Facts.Rehearsed {
			return datadir.RehearsedError(s.String(), r.DataDir)
		}
	}
	return nil
}

// unmarkRehearsal removes the file from a host that was reset, unless volumes remain there.
func (h *hostRun) unmarkRehearsal(ctx context.Context, remains []remnant) error {
	if h.Facts.Rehearsed == "" || h.DryRun {
		return nil
	}
	for _, r := range remains {
		if r.isOwn && r.kind == "volume" {
			h.warn(OpRemove, "no restore can use this host until the rehearsal's volumes are deleted")
			return nil
		}
	}
	_, err := h.shell.Output(ctx, `rm -f "$1"`, nil, datadir.RehearsalFile(h.DataDir))
	return err
}
