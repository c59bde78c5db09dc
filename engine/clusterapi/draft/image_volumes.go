package draft

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// A task with keep_image_volumes gets an ordinary volume for each VOLUME of its images, such as /data in redis. Those
// paths are its kept paths. A service that has made no choice gets that setting once its images have such a VOLUME, so
// that the other services keep their versions. A draft gets the paths in two steps, because its checks run before any
// node is asked:
//  1. carryImageVolumes assumes the paths that the service has now.
//  2. fillImageVolumes corrects them once the images are resolved, and repeats the checks if anything has changed.
//
// A scratch path is one whose files programs expect to lose, such as /tmp.

// carryImageVolumes gives a draft's services the volumes that they have had for VOLUMEs, until their images are known.
func (d *Draft) carryImageVolumes(v state.View) {
	stack := d.Release.Spec
	carriedFrom := stack // an operator's change starts from a release, which has those volumes already
	if d.isFromPlaybook() {
		carriedFrom = Running(v, stack.Name)
	}
	for _, svc := range stack.Services {
		if d.keepsByDefault(v, svc) && taskOf(carriedFrom, svc.Name).GetKeepImageVolumes() {
			svc.Task.KeepImageVolumes = true
		}
		if svc.Task.GetKeepImageVolumes() {
			spec.SetImageVolumes(stack, svc, spec.ImageVolumePaths(taskOf(carriedFrom, svc.Name)))
		} else if d.isRollback {
			// The release may be from before the service had such volumes, and must not detach their data.
			keepImageVolumesInRollback(v, stack, svc)
		}
	}
}

// keepsImageVolumesByDefault is the command set since which a service keeps the data in its VOLUMEs unless it says no.
const keepsImageVolumesByDefault = 15

// keepsByDefault reports whether a service gets volumes for its VOLUMEs even if it doesn't ask for them.
func (d *Draft) keepsByDefault(v state.View, svc *api.ServiceSpec) bool {
	if svc.Mode == api.ModeJob || svc.DiscardsImageVolumes || svc.Task.GetRuntime() != api.RuntimeDocker {
		return false
	}
	if spec.HasYAMLOrigin(svc) {
		return false // the translation of a Compose file decides that itself
	}
	// A stack that was last deployed by an earlier version hasn't recorded whether its services say no.
	hasNewDefaults := d.isFromPlaybook() || v.Stack(d.Release.Stack).GetSelfHealing()
	return hasNewDefaults && v.Cluster().GetVersion() >= keepsImageVolumesByDefault
}

// fillImageVolumes gives the services of a draft whose images are resolved a volume for each VOLUME, as far as they
// ask for that. old is what the stack runs, or nil.
func (b *Builder) fillImageVolumes(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) error {
	stack := d.Release.Spec
	services := filter(stack.Services, func(svc *api.ServiceSpec) bool {
		return (svc.Task.KeepImageVolumes || d.keepsByDefault(v, svc)) && d.resolvesImagesOf(svc.Name)
	})
	byProgram := b.findImagePaths(ctx, v, old, d, services)
	var changed *api.ServiceSpec
	for _, svc := range services {
		oldTask := taskOf(old, svc.Name)
		if spec.SetImageVolumes(stack, svc, d.pathsToKeep(v, svc, oldTask, byProgram)) {
			changed = svc
		}
		if len(spec.ImageVolumePaths(svc.Task)) == 0 {
			continue
		}
		svc.Task.KeepImageVolumes = true
		// The old and the new task of a slot would write to the same volume, so they must not overlap.
		svc.Update, svc.Rollback = stopFirst(svc.Update), stopFirst(svc.Rollback)
		if err := cmp.Or(checkNotShared(svc, byProgram), checkMayStop(svc)); err != nil {
			return err
		}
		d.noteImageVolumes(svc, oldTask)
	}
	if changed == nil {
		return nil
	}
	if err := b.recheckVolumes(v, old, d); err != nil {
		return fmt.Errorf("%w\nService %s gets a volume for each VOLUME of its image. If that data may be lost, %s",
			err, changed.Name, spec.ImageVolumesOptOut(changed))
	}
	d.Volumes = slices.DeleteFunc(d.Volumes, func(planned *api.PlannedVolume) bool {
		return planned.InTrash && isFilledFromContainers(old, stack, planned.Name) // so it doesn't start empty
	})
	return nil
}

// isFilledFromContainers reports whether a volume is one of the first that a running service gets for its VOLUMEs.
func isFilledFromContainers(old, next *api.StackSpec, volume string) bool {
	return slices.ContainsFunc(next.Services, func(svc *api.ServiceSpec) bool {
		running := taskOf(old, svc.Name)
		isIt := func(m *api.Mount) bool { return m.FromImage && m.Source == volume }
		return running != nil && len(spec.ImageVolumePaths(running)) == 0 && slices.ContainsFunc(svc.Task.Mounts, isIt)
	})
}

// pathsToKeep returns the paths at which a service gets volumes for VOLUMEs. oldTask is its running task, or nil.
func (d *Draft) pathsToKeep(
	v state.View, svc *api.ServiceSpec, oldTask *api.TaskSpec, byProgram map[string]imagePaths,
) []string {
	carried := spec.ImageVolumePaths(svc.Task)
	var paths []string
	knowsAll := true
	for _, program := range programsOf(svc) {
		image := byProgram[program.Name]
		knowsAll = knowsAll && image.isComplete
		for _, p := range image.paths {
			// A scratch path gets no new volume, unless an older agent would refuse the task without one.
			isNewScratchPath := api.IsScratchPath(p) && !slices.Contains(carried, path.Clean(p))
			if !isNewScratchPath || (svc.Task.KeepImageVolumes && hasLegacyNodes(v)) {
				paths = append(paths, p)
			}
		}
	}
	// A carried volume is only dropped if the service gets other images, and these are known to lack its VOLUME. Only a
	// playbook drops volumes, because only its deployment asks the operator to confirm a loss of data.
	hasOtherImages := !slices.Equal(imagesOf(oldTask), imagesOf(svc.Task))
	if d.isFromPlaybook() && hasOtherImages && knowsAll {
		return paths
	}
	return append(paths, carried...)
}

// checkNotShared refuses a VOLUME that two programs of a task have. Docker would give each its own, but the programs of
// a task have the same mounts.
func checkNotShared(svc *api.ServiceSpec, byProgram map[string]imagePaths) error {
	for _, kept := range spec.ImageVolumePaths(svc.Task) {
		var names []string
		for _, program := range programsOf(svc) {
			isKeptPath := func(p string) bool { return path.Clean(p) == kept }
			if slices.ContainsFunc(byProgram[program.Name].paths, isKeptPath) {
				names = append(names, program.Name)
			}
		}
		if len(names) > 1 {
			return invalidService(svc, "the images of %s and %s both have the VOLUME %s, but a task and its sidecars "+
				"have the same mounts, so they would write to one folder: mount a volume there if they may share it, "+
				"or a tmpfs if that data may be lost, or run the sidecar as a service with its own network",
				names[0], names[1], kept)
		}
	}
	return nil
}

// checkMayStop refuses a service with kept paths if min_available keeps its updates or rollbacks from stopping any
// task.
func checkMayStop(svc *api.ServiceSpec) error {
	refuse := func(name string, policy *api.RolloutPolicy) error {
		return invalidService(svc, "%s keeps its image's data in %s, so its tasks stop before they are replaced, but "+
			"min_available = %s in its %s lets no task stop: allow one less or, if that data may be lost, %s",
			svc.Name, prose.List(spec.ImageVolumePaths(svc.Task)), policy.MinAvailable, name,
			spec.ImageVolumesOptOut(svc))
	}
	if spec.LetsNoTaskStop(svc, svc.Update) {
		return refuse("update", svc.Update)
	}
	if spec.LetsNoTaskStop(svc, svc.Rollback) {
		return refuse("rollback", svc.Rollback)
	}
	return nil
}

// recheckVolumes repeats the checks of a draft whose volumes have changed since.
func (b *Builder) recheckVolumes(v state.View, old *api.StackSpec, d *Draft) error {
	spec.Normalize(d.Release.Spec)
	d.settleDefaultBackups(v)
	if err := spec.Validate(d.Release.Spec); err != nil {
		return refusal(Invalid, err)
	}
	if err := b.checkLimits(v, old, d); err != nil {
		return err
	}
	if err := d.resolveVolumes(v); err != nil {
		return err
	}
	err := d.checkData(v)
	d.Warnings = withoutRepeats(d.Warnings) // the checks have added their warnings a second time
	return err
}

// noteImageVolumes tells an operator what the volumes for VOLUMEs cost, when a service gets its first ones.
func (d *Draft) noteImageVolumes(svc *api.ServiceSpec, oldTask *api.TaskSpec) {
	if len(spec.ImageVolumePaths(oldTask)) > 0 {
		return
	}
	paths := prose.List(spec.ImageVolumePaths(svc.Task))
	if oldTask != nil {
		paths += ", starting with a copy of what its tasks have there now"
	}
	d.warnf("note: %s keeps its image's data in %s, so its tasks stay on their nodes, and stop before they are "+
		"replaced. If that data may be lost, %s.", svc.Name, paths, spec.ImageVolumesOptOut(svc))
}

// stopFirst returns a copy of a policy with the order stop-first, or nil for nil.
func stopFirst(p *api.RolloutPolicy) *api.RolloutPolicy {
	p = proto.CloneOf(p)
	if p != nil {
		p.Order = api.OrderStopFirst
	}
	return p
}

// imagesOf returns the images of a task, which may be nil, and of its sidecars.
func imagesOf(t *api.TaskSpec) (all []string) {
	for _, program := range programsOf(&api.ServiceSpec{Task: t}) {
		all = append(all, program.Task.GetImage())
	}
	return all
}
