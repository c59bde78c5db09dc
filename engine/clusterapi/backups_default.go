package clusterapi

import (
	"context"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/engine/volume"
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
	byNode := s.inspectVolumes(ctx, v, rows, withSizes)
	var copies []string
	for _, row := range rows {
		size := "size unknown"
		i := slices.IndexFunc(byNode[row.NodeId], func(held *api.HostVolume) bool {
			return volume.IdentityOfHeld(held) == volume.IdentityOf(row) && held.Size != nil
		})
		if i >= 0 {
			size = bytesize.Format(*byNode[row.NodeId][i].Size)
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
