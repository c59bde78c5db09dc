package draft

import (
	"context"
	"errors"
	"path"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// A service that writes to a volume normally stops before it is replaced, which means downtime. But Compose files often
// mount a folder of the project, such as ./html, without :ro although the program only reads it. If the file chooses no
// order, evaluation marks the policy with OverlapIfUnwritten, and this file chooses. New tasks start first if:
//  1. nothing but such folders keeps two tasks from running side by side (onlyWritesToProjects),
//  2. no file or setting suggests that a folder is for data (hasFolderForData), and
//  3. the nodes confirm that the running tasks haven't written there (hasOnlyRead).

// chooseOrders sets the order of updates and rollbacks wherever a Compose file leaves it to orch.
func (b *Builder) chooseOrders(ctx context.Context, old *api.StackSpec, d *Draft) {
	for _, svc := range filter(d.Release.Spec.Services, spec.HasComposeSemantics) {
		running := spec.Find(old.GetServices(), svc.Name)
		if !onlyWritesToProjects(svc.Task) || hasAlwaysStoppedFirst(old, running) {
			editUnchosenPolicies(svc, func(policy *api.RolloutPolicy) {
				policy.Order = api.OrderStopFirst
				policy.OverlapIfUnwritten = false // whatever tasks write
			})
			continue
		}
		order := b.orderByWrites(ctx, d, running, svc)
		editUnchosenPolicies(svc, func(policy *api.RolloutPolicy) { policy.Order = order })
	}
}

// editUnchosenPolicies replaces the policies of a service whose order the Compose file hasn't chosen with edited
// copies.
func editUnchosenPolicies(svc *api.ServiceSpec, edit func(*api.RolloutPolicy)) {
	if svc.Update.GetOverlapIfUnwritten() {
		svc.Update = proto.CloneOf(svc.Update)
		edit(svc.Update)
	}
	if svc.Rollback.GetOverlapIfUnwritten() {
		svc.Rollback = proto.CloneOf(svc.Rollback)
		edit(svc.Rollback)
	}
}

// orderByWrites returns the order for a service that can only write to its project's folders. running is nil for a
// new service.
func (b *Builder) orderByWrites(ctx context.Context, d *Draft, running, svc *api.ServiceSpec) string {
	switch {
	case !hasObservedOrder(svc):
		return api.OrderStopFirst // the file has chosen the order of updates, so this only applies to rollbacks
	case !isNewVersion(running.GetTask(), svc.Task):
		return running.Update.GetOrder() // an unchanged file must plan no change
	case hasFolderForData(d.Release.Spec, svc):
		return api.OrderStopFirst
	case running != nil && !b.hasOnlyRead(ctx, d, running, svc):
		return api.OrderStopFirst
	}
	return api.OrderStartFirst
}

// isProjectFolder reports whether nodes deliver a project's edits to a mount. Only such a mount has a hash of its
// files.
func isProjectFolder(m *api.Mount) bool { return m.Files != "" }

// hasObservedOrder reports whether the order of a service's updates depends on what its tasks have written.
func hasObservedOrder(svc *api.ServiceSpec) bool { return svc.Update.GetOverlapIfUnwritten() }

// onlyWritesToProjects reports whether two tasks could run side by side if it weren't for a project's folders, and none
// of those is at a usual place of data.
func onlyWritesToProjects(task *api.TaskSpec) bool {
	withoutFolders := &api.TaskSpec{Devices: task.Devices}
	for _, m := range task.Mounts {
		if !isProjectFolder(m) || dataPath.MatchString(m.Target) {
			withoutFolders.Mounts = append(withoutFolders.Mounts, m)
		}
	}
	return spec.WhyExclusive(withoutFolders) == "" // no other mount or device that two tasks can't share
}

// hasOnlyRead reports whether the running tasks have written to none of the project's folders. It goes by their own
// mounts, as that is where they could write, and skips volumes that aren't such folders in the draft.
func (b *Builder) hasOnlyRead(ctx context.Context, d *Draft, running, svc *api.ServiceSpec) bool {
	stack := d.Release.Spec
	for _, m := range running.Task.Mounts {
		vol := spec.ProjectVolume(stack, svc, m)
		if vol == nil || m.ReadOnly {
			continue
		}
		// A file counts as unwritten if some release has delivered that content. The draft's own files are left out,
		// because a plan could otherwise test guesses about the volume's content.
		versions := spec.FileVersions(&api.VolumeSpec{Name: vol.Name}, b.View().Releases(stack.Name)...)
		err := b.checkUnwritten(ctx, d, svc.Name, path.Clean(m.Target), versions)
		if errors.Is(err, errWritten) {
			return false
		}
		if err != nil {
			d.warnf("note: %s stops before it is replaced, because it is "+
				"unknown whether it writes to %s: %v", svc.Name, m.Target, err)
			return false
		}
	}
	return true
}
