package refresh

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// writtenVolumes returns the declared names of the volumes that some programs of a stack may write to. It fails if they
// write to data that orch can't back up.
func writtenVolumes(v state.View, stack string, programs []*api.ServiceSpec) (names []string, err error) {
	declared := v.ReleaseInForce(stack).GetSpec()
	for _, program := range programs {
		svc := v.Service(spec.ServiceID(stack, serviceOf(program))) // a sidecar has the mounts of its service
		for _, m := range svc.GetSpec().GetTask().GetMounts() {
			if !spec.WritesData(m) || slices.Contains(names, m.Source) {
				continue
			}
			if err := checkMayHaveBackups(svc, m, spec.DeclaredVolume(declared, m.Source)); err != nil {
				return nil, err
			}
			names = append(names, m.Source)
		}
	}
	return names, nil
}

// checkMayHaveBackups returns an error if no playbook could declare backups for a mount of a service. vol is its
// volume, or nil.
func checkMayHaveBackups(svc *api.Service, m *api.Mount, vol *api.VolumeSpec) error {
	switch {
	case m.Type == api.MountBind:
		return fmt.Errorf("service %s writes to the host folder %s, which orch can't back up first; mount it "+
			"read-only, keep the data in a volume with backups, or run `orch stack refresh %s` yourself",
			svc.Name, spec.Shown(m.Source), svc.Stack)
	case vol.GetExternal() || !spec.IsLocal(vol):
		return fmt.Errorf("service %s writes to volume %q, which orch can't back up first; back it up yourself, and "+
			"run `orch stack refresh %s`", svc.Name, spec.Shown(m.Source), svc.Stack)
	}
	return nil
}
