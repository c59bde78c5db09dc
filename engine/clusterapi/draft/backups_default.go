package draft

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// backsUpByDefault is the command set since which a volume that declares no backup gets one.
const backsUpByDefault = 15

// settleDefaultBackups gives the volumes of a playbook that declare no backup the default one, and so does a
// rollback for those that are backed up now. Any other change only keeps those that the stack has, and adapts them to
// its services.
func (d *Draft) settleDefaultBackups(v state.View) {
	stack := d.Release.Spec
	target := defaultBackupTarget(v, stack)
	running := Running(v, stack.Name)
	for i, vol := range stack.Volumes {
		wouldEnd := d.isRollback && spec.DeclaredVolume(running, vol.Name).GetBackup() != nil
		appliesDefaults := d.isFromPlaybook() || wouldEnd
		isNew := appliesDefaults && vol.Backup == nil && spec.MayGetDefaultBackup(stack, vol)
		if !isNew && !vol.Backup.GetAutomatic() {
			continue
		}
		vol = proto.CloneOf(vol)
		vol.Backup = nil
		if target != "" {
			vol.Backup = spec.DefaultBackup(stack, vol, target)
		}
		stack.Volumes[i] = vol
	}
}

// defaultBackupTarget returns the target of a stack's default backups, or "" if there is none. They stay where they
// are. New ones join the stack's other backups, so that all form a set, or else go to the cluster's first target.
func defaultBackupTarget(v state.View, stack *api.StackSpec) string {
	if v.Cluster().GetVersion() < backsUpByDefault {
		return ""
	}
	running := Running(v, stack.Name).GetVolumes()
	for _, vol := range slices.Concat(filter(running, hasDefaultBackup), stack.Volumes, running) {
		if name := vol.Backup.GetTarget(); name != "" && v.BackupTarget(name) != nil {
			return name
		}
	}
	targets := v.BackupTargets()
	if len(targets) == 0 {
		return ""
	}
	byAge := func(a, b *api.BackupTarget) int { return a.CreatedAt.AsTime().Compare(b.CreatedAt.AsTime()) }
	return slices.MinFunc(targets, byAge).Name
}

func hasDefaultBackup(vol *api.VolumeSpec) bool { return vol.GetBackup().GetAutomatic() }

// NewlyBackedUp returns the existing copies of volumes whose backups begin with a draft, because of the default.
func (d *Draft) NewlyBackedUp(v state.View) []*api.Volume {
	running := Running(v, d.Release.Stack)
	return filter(v.VolumesOf(d.Release.Stack), func(row *api.Volume) bool {
		isNew := func(vol *api.VolumeSpec) bool {
			hadBackup := spec.DeclaredVolume(running, vol.Name).GetBackup() != nil
			return hasDefaultBackup(vol) && !hadBackup && spec.MayName(vol.Name, row.Name())
		}
		return row.Exists && !row.InTrash() && slices.ContainsFunc(d.Release.Spec.Volumes, isNew)
	})
}
