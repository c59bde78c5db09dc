package control

// rememberLegacyDataNode records the data's node in the slot of a task that waits for that data. After an upgrade,
// until all volumes have rows, only slots tell where data is. Nothing else would remember the node once the service
// that had the data is gone.
func (p *planner) rememberLegacyDataNode(pl placement) {
	if !p.view.Cluster().GetVolumesRecorded() && pl.home.Node != "" {
		p.setSlotNode(pl, pl.home.Node)
	}
}
