package draft

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/prose"
)

// carryImageVolumes gives a draft's services the volumes that they have had for VOLUMEs, until their images are known.
func (d *Draft) carryImageVolumes(v state.View) {
	stack := d.Release.Spec
	old := stack
	if d.bundle != nil {
		old = Running(v, stack.Name)
	}
	for _, svc := range stack.Services {
		if svc.Task.GetKeepImageVolumes() {
			spec.KeepPaths(stack, svc, spec.KeptPaths(taskOf(old, svc.Name)))
		} else if d.isRollback {
			keepInRollback(v, stack, svc)
		}
	}
}

// fillImageVolumes gives the services of a draft whose images are resolved a volume for each VOLUME, as far as they
// ask for that. old is what the stack runs, or nil.
func (b *Builder) fillImageVolumes(ctx context.Context, v state.View, old *api.StackSpec, d *Draft) error {
	stack := d.Release.Spec
	services := slices.DeleteFunc(slices.Clone(stack.Services), func(svc *api.ServiceSpec) bool {
		return !svc.Task.KeepImageVolumes || !d.pins(svc.Name)
	})
	declared, changed := b.describeImages(ctx, v, old, d, services), false
	for _, svc := range services {
		was := taskOf(old, svc.Name)
		var paths []string
		// Only a playbook drops a volume, because only that asks for confirmation.
		mayDrop := d.bundle != nil && !slices.Equal(imagesOf(was), imagesOf(svc.Task))
		for _, program := range programsOf(svc) {
			own, isKnown := declared(program.Task)
			paths, mayDrop = append(paths, own...), mayDrop && isKnown
		}
		paths = slices.DeleteFunc(paths, func(p string) bool { // an older agent would refuse the task
			return api.IsScratchPath(p) && !slices.Contains(spec.KeptPaths(svc.Task), path.Clean(p)) && !hasOldNodes(v)
		})
		if !mayDrop {
			paths = append(paths, spec.KeptPaths(svc.Task)...)
		}
		changed = spec.KeepPaths(stack, svc, paths) || changed
		d.noteImageVolumes(svc, was)
		if err := checkNotShared(svc, declared); err != nil {
			return err
		}
		if len(spec.KeptPaths(svc.Task)) > 0 {
			svc.Update, svc.Rollback = stopFirst(svc.Update), stopFirst(svc.Rollback)
			if err := checkMayStop(svc); err != nil {
				return err
			}
		}
	}
	if !changed {
		return nil
	}
	return b.recheckVolumes(v, old, d)
}

// checkNotShared refuses a VOLUME that two programs of a task have. Docker would give each its own, but the programs of
// a task have the same mounts.
func checkNotShared(svc *api.ServiceSpec, declared declaredPaths) error {
	for _, kept := range spec.KeptPaths(svc.Task) {
		var names []string
		for _, program := range programsOf(svc) {
			own, _ := declared(program.Task)
			if slices.ContainsFunc(own, func(p string) bool { return path.Clean(p) == kept }) {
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

// checkMayStop refuses a service with such volumes whose rollouts could never stop a task.
func checkMayStop(svc *api.ServiceSpec) error {
	name, policy := "update", svc.Update
	if !spec.KeepsAll(svc, policy) {
		name, policy = "rollback", svc.Rollback
	}
	if !spec.KeepsAll(svc, policy) {
		return nil
	}
	return invalidService(svc, "%s keeps its image's data in %s, so its tasks stop before they are replaced, but "+
		"min_available = %s in its %s lets no task stop: allow one less, or mount a tmpfs there if that data may be "+
		"lost", svc.Name, prose.List(spec.KeptPaths(svc.Task)), policy.MinAvailable, name)
}

// invalidService is like invalid, with the place of a service.
func invalidService(svc *api.ServiceSpec, format string, args ...any) error {
	if svc.Origin == "" {
		return invalid(format, args...)
	}
	return invalid("%s: %s", svc.Origin, fmt.Sprintf(format, args...))
}

// recheckVolumes repeats the checks of a draft whose volumes have changed since.
func (b *Builder) recheckVolumes(v state.View, old *api.StackSpec, d *Draft) error {
	spec.Normalize(d.Release.Spec)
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
	seen := map[string]bool{}
	d.Warnings = slices.DeleteFunc(d.Warnings, func(w string) (isRepeated bool) {
		isRepeated, seen[w] = seen[w], true
		return isRepeated
	})
	return err
}

// noteImageVolumes tells an operator what the volumes for VOLUMEs cost, whenever a service with them is replaced. One
// that an earlier version has given to a scratch path is always named.
func (d *Draft) noteImageVolumes(svc *api.ServiceSpec, was *api.TaskSpec) {
	kept := spec.KeptPaths(svc.Task)
	if slices.ContainsFunc(kept, api.IsScratchPath) ||
		len(kept) > 0 && (was == nil || spec.Version(was) != spec.Version(svc.Task)) {
		d.Warnings = append(d.Warnings, fmt.Sprintf("note: %s keeps its image's data in %s, so its tasks stay on "+
			"their nodes, and stop before they are replaced. If that data may be lost, %s.",
			svc.Name, prose.List(kept), spec.WithoutImageVolumes(svc)))
	}
}

func stopFirst(p *api.RolloutPolicy) *api.RolloutPolicy {
	if p = proto.CloneOf(p); p != nil {
		p.Order = api.OrderStopFirst
	}
	return p
}

// programsOf returns a service and its sidecars, as in spec.Programs.
func programsOf(services ...*api.ServiceSpec) []*api.ServiceSpec {
	return spec.Programs(&api.StackSpec{Services: services}).Services
}

// imagesOf returns the images of a task, which may be nil, and of its sidecars.
func imagesOf(t *api.TaskSpec) (all []string) {
	for _, program := range programsOf(&api.ServiceSpec{Task: t}) {
		all = append(all, program.Task.GetImage())
	}
	return all
}

// hostOf returns the name of the service that a program belongs to.
func hostOf(program *api.ServiceSpec) string {
	name, _, _ := strings.Cut(program.Name, "/")
	return name
}
