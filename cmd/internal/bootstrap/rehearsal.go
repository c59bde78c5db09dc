package bootstrap

import (
	"context"

	"orch/engine/membership/datadir"
)

// markRehearsal writes the datadir.RehearsalFile of a rehearsal's node, which must not have started yet.
func (h *hostRun) markRehearsal(ctx context.Context) error {
	_, node, _ := h.Facts.member()
	if !h.joinsRehearsal && (h.restored == nil || !h.restored.Rehearsal || h.restored.Node(node) != nil) {
		return nil
	}
	_, err := h.shell.Output(ctx, `cp "$1/membership.json" "$2.new" && mv "$2.new" "$2"`, nil,
		h.DataDir, datadir.RehearsalFile(h.DataDir))
	return err
}

// checkRehearsed returns an error if a host would bring the volumes of an earlier rehearsal into the cluster.
func (r *run) checkRehearsed() error {
	for _, s := range r.all {
		if cluster, _, _ := s.Facts.member(); s.Err != nil || cluster != "" || s.Facts.Rehearsed == "" {
			continue
		}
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
