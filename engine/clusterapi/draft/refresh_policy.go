package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// warnIfImageVolumeBlocksRefresh warns if a deployment gives a service with a policy for refreshes a volume for a
// VOLUME of its image. The playbook's evaluation warns of all other volumes without backups, but can't know these.
func (d *Draft) warnIfImageVolumeBlocksRefresh(svc *api.ServiceSpec) {
	if svc.Refresh == nil || !d.isFromPlaybook() {
		return
	}
	i := slices.IndexFunc(svc.Task.Mounts, func(m *api.Mount) bool { return m.FromImage && spec.WritesData(m) })
	if i >= 0 {
		d.warnf("warning: %s is never refreshed by itself, because its image's VOLUME %s has no backup: mount a "+
			"volume with a backup there, or a tmpfs if the data needn't last.", svc.Name, svc.Task.Mounts[i].Target)
	}
}
