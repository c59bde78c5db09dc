package clusterapi

import (
	"context"
	"fmt"

	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/internal/bytesize"
	"orch/internal/prose"
)

// noteDefaultBackups names the existing volumes whose daily backups begin with a draft, with their sizes.
func (s *Server) noteDefaultBackups(ctx context.Context, d *draft.Draft) []string {
	v := s.Store.View()
	rows := d.NewlyBackedUp(v)
	if len(rows) == 0 {
		return nil
	}
	held := s.inspectVolumes(ctx, v, rows, withSizes)
	var copies []string
	for _, row := range rows {
		size := "size unknown"
		if onDisk := held.copyOf(row); onDisk != nil && onDisk.Size != nil {
			size = bytesize.Format(*onDisk.Size)
		}
		copies = append(copies, fmt.Sprintf("%s (%s on %s)", row.Name(), size, row.NodeName))
	}
	optOut := "backup = False"
	if d.Release.Spec.Labels[spec.ComposeLabel] != "" {
		optOut = "x-orch-backup: false"
	}
	return []string{fmt.Sprintf("note: daily backups begin for %s; `%s` leaves a volume out.",
		prose.List(copies), optOut)}
}
