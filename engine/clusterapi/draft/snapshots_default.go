package draft

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// snapshotsByDefault is the command set since which a release has snapshots that no policy declares.
const snapshotsByDefault = 15

// settleDefaultSnapshots makes the rollouts of a release copy the volumes that a new image is about to write to. It may
// convert them so that the old image no longer starts.
func (d *Draft) settleDefaultSnapshots(v state.View, old *api.StackSpec) {
	d.Release.Snapshots = nil
	if d.isRollback || v.Cluster().GetVersion() < snapshotsByDefault {
		return
	}
	stack := d.Release.Spec
	for _, svc := range stack.Services {
		if svc.Mode == api.ModeJob || !d.bringsNewImage(v, taskOf(old, svc.Name), svc) {
			continue
		}
		for _, name := range spec.DefaultSnapshots(stack, svc) {
			if canCopy(liveCopies(v, stack.Name, []string{name})) {
				d.Release.Snapshots = appendNew(d.Release.Snapshots, name)
			}
		}
	}
}

// bringsNewImage reports whether a service gets an image that its data isn't known to work with. running may be nil.
func (d *Draft) bringsNewImage(v state.View, running *api.TaskSpec, svc *api.ServiceSpec) bool {
	if running == nil {
		// It may return to its volumes after a removal, which has deleted the record of its image.
		return svc.Task.Runtime == api.RuntimeDocker
	}
	if !d.isFromPlaybook() && !isNewVersion(running, svc.Task) {
		return false
	}
	// After an unfinished release, some data may not have seen the image that the service already declares.
	stable := v.Service(spec.ServiceID(d.Release.Stack, svc.Name)).GetStableSpec().GetTask()
	return !hasSameImages(running, svc.Task) || (stable != nil && !hasSameImages(stable, svc.Task))
}

func hasSameImages(a, b *api.TaskSpec) bool {
	hasSameID := func(x, y *api.PlatformImage) bool { return x.Id == y.Id }
	hasSameBuilds := slices.EqualFunc(spec.StoredImages(a), spec.StoredImages(b), hasSameID)
	return hasSameBuilds && slices.Equal(imagesOf(a), imagesOf(b))
}

// canCopy reports whether a volume has copies, and their agents can read them. That needs root and a local Docker.
func canCopy(rows []*api.Volume) bool {
	return len(rows) > 0 && !slices.ContainsFunc(rows, func(row *api.Volume) bool { return row.Mark == "" })
}

// liveCopies returns the copies of some volumes that tasks use.
func liveCopies(v state.View, stack string, names []string) []*api.Volume {
	return filter(v.VolumesOf(stack), func(row *api.Volume) bool {
		isInUse := row.Exists && !row.InTrash() && len(row.Slots) > 0
		return isInUse && state.IsNamed(row, names)
	})
}

// CopiesToSnapshot returns the copies of volumes of which a draft takes snapshots by default.
func (d *Draft) CopiesToSnapshot(v state.View) []*api.Volume {
	if len(d.Release.Snapshots) == 0 || !d.NeedsRelease(v) {
		return nil
	}
	return liveCopies(v, d.Release.Stack, d.Release.Snapshots)
}
