package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
	"orch/internal/spelling"
)

// checkBackups refuses a new backup that could never be taken. A backup that the stack has already, or that a rollback
// brings back, never keeps a release from starting.
func (c *dataCheck) checkBackups() {
	// Backups are made for the spec in force, which differs from c.old after a release that has failed or paused. A
	// backup in either of them counts as existing.
	inForce := c.view.ReleaseInForce(c.next.Name).GetSpec()
	for _, vol := range c.next.Volumes {
		if vol.Backup == nil {
			continue
		}
		oldBackup := spec.DeclaredVolume(inForce, vol.Name).GetBackup()
		hasTargetAlready := oldBackup.GetTarget() == vol.Backup.Target ||
			spec.DeclaredVolume(c.old, vol.Name).GetBackup().GetTarget() == vol.Backup.Target
		tolerated := hasTargetAlready || !c.draft.hasNewContent
		if c.view.BackupTarget(vol.Backup.Target) == nil {
			c.refuseUnless(tolerated, vol.Backup.Origin, "volume %q can't be backed up: %s", vol.Name,
				noTarget(c.view, vol.Backup.Target))
		} else if names := c.withoutRestic(vol); names != nil {
			c.refuseUnless(tolerated, vol.Backup.Origin,
				"volume %q can't be backed up, as restic is missing on %s: run "+
					"`orch bootstrap --install-restic`, or install it there, as with `apt-get install restic`",
				vol.Name, prose.First(maxNamed, names))
		}
	}
}

// noTarget says that a cluster lacks a target, and what to do.
func noTarget(v state.View, name string) string {
	if near := spelling.Nearest(name, spec.Names(v.BackupTargets())); near != "" {
		return fmt.Sprintf("there is no backup target %q; did you mean %q?", name, near)
	}
	return fmt.Sprintf("there is no backup target %q; an admin adds it with `orch backup target add %[1]s URL`", name)
}

// withoutRestic returns the names of the nodes without restic that have a volume, or that may get it.
func (c *dataCheck) withoutRestic(vol *api.VolumeSpec) (names []string) {
	// Validation has made sure that the service exists.
	svc := spec.Find(c.next.Services, vol.Backup.Service)
	id := api.VolumeID(c.next.Name, vol.Name)
	// A single replica stays with the copy that it has, so no other node gets one.
	isPlaced := svc.Mode != api.ModeGlobal && spec.MaxReplicas(svc) <= 1 &&
		slices.ContainsFunc(c.view.Copies(id), func(row *api.Volume) bool { return !row.InTrash() })
	for _, n := range c.view.Nodes() {
		hasReported := len(n.Facts.GetRuntimes()) > 0
		if !hasReported || n.Facts.Restic != "" {
			continue
		}
		mayGetCopy := !isPlaced && n.Availability == api.NodeActive && spec.Fits(svc, n)
		if mayGetCopy || c.view.CopyOn(id, n.Id) != nil {
			names = append(names, n.Name)
		}
	}
	return names
}
