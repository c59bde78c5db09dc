package draft

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// This file drafts an operator's changes to a deployed stack: scale, restart, update, remove and rotate. Each copies
// what the stack runs, edits the copy, and passes it to complete. Scaling, removal and rotation leave a stopped stack
// stopped. A restart or an update of a stopped stack is refused.

// draftOfRunning returns a draft of what a stack runs now, to be changed. Its spec is the Effective one, because a
// failed release may have left services that differ from the current release.
func draftOfRunning(v state.View, st *api.Stack) *Draft {
	d := &Draft{Release: contentOf(currentRelease(v, st)), Base: st.Release}
	d.Release.Spec = proto.CloneOf(Effective(v, st))
	d.inheritConfinement(v, st)
	d.setDivergedSources(v, st)
	return d
}

// inheritConfinement makes a draft confined if the stack's newest release is, which means that it came from an operator
// who is limited to some stacks. This holds even if the draft copies an older release. The newest release's services
// may still run, and the current values of secrets, such as the URL of a webhook, may come from its operator.
func (d *Draft) inheritConfinement(v state.View, st *api.Stack) {
	d.Release.ConfinedTo = cmp.Or(d.Release.ConfinedTo, v.Release(st.Name, st.Release).GetConfinedTo())
}

// contentOf returns a new release with the content of r.
func contentOf(r *api.Release) *api.Release {
	return &api.Release{
		Stack: r.Stack, BundleHash: r.BundleHash, ParamsJson: r.ParamsJson, Spec: proto.CloneOf(r.Spec),
		ConfinedTo: r.ConfinedTo, Source: proto.CloneOf(r.Source), Checkout: r.Checkout,
	}
}

// amend returns a draft that differs from the current release by a change to one service. The change returns the
// release's cause.
func (b *Builder) amend(
	ctx context.Context, id string, change func(*Draft, *api.ServiceSpec) (*api.Phrase, error),
) (*Draft, error) {
	v := b.View()
	svc := v.Service(id)
	if svc == nil || svc.Removed {
		return nil, &Missing{"service", id}
	}
	d := draftOfRunning(v, v.Stack(svc.Stack))
	s := serviceIn(d.Release, svc.Name)
	if s == nil {
		return b.voidDraft(ctx, d, id)
	}
	var err error
	if d.Release.CausePhrase, err = change(d, s); err != nil {
		return nil, refusal(Invalid, err)
	}
	return b.complete(ctx, d)
}

// voidDraft completes the draft of a change to a service that an open release is about to remove. There is nothing to
// change. It must not be committed for another reason either, such as a secret's new value, because it would replace
// that release, and drop its changes if it is still queued.
func (b *Builder) voidDraft(ctx context.Context, d *Draft, id string) (*Draft, error) {
	d, err := b.complete(ctx, d)
	if err != nil {
		return nil, err
	}
	d.isVoid = true
	d.Changes = nil
	d.Warnings = nil
	d.warnOfRemoval(id)
	return d, nil
}

func (d *Draft) warnOfRemoval(id string) {
	d.warnf("Service %s stays as it is, because release %d removes it.", id, d.Base)
}

// Scale returns a draft that sets the replica count of a service, and of other services of its stack, by their ids.
func (b *Builder) Scale(ctx context.Context, id string, replicas int32, also map[string]int32) (*Draft, error) {
	v := b.View()
	counts := map[string]int32{}
	maps.Copy(counts, also)
	counts[id] = replicas
	stack, _, _ := strings.Cut(id, "/")
	for id, n := range counts {
		switch svc := v.Service(id); {
		case svc == nil || svc.Removed:
			return nil, &Missing{"service", id}
		case svc.Stack != stack:
			return nil, invalid("service %q isn't in stack %q: scale it separately", id, stack)
		case svc.Spec.GetMode() != api.ModeReplicated:
			return nil, invalid("service %q is %s: only replicated services can be scaled", id, svc.Spec.GetMode())
		case n < 0:
			return nil, invalid("cannot scale to %d replicas: the count must be 0 or more", n)
		}
	}
	remaining, leaving := splitByRemoval(Running(v, stack), slices.Sorted(maps.Keys(counts)))
	if len(remaining) > 0 {
		id = remaining[0] // a service that is about to be removed must not keep the others from being scaled
	}
	return b.amend(ctx, id, func(d *Draft, _ *api.ServiceSpec) (*api.Phrase, error) {
		d.KeepStopped = v.Stack(stack).GetStopped()
		d.keepQueuedRelease(b.View())
		for _, id := range leaving {
			d.warnOfRemoval(id)
		}
		var changes *api.Phrase
		for _, svc := range d.Release.Spec.Services {
			if n, ok := counts[spec.ServiceID(stack, svc.Name)]; ok {
				// The count of an autoscaled service is pinned instead, which needs no release. This service can't be
				// pinned yet, because the rollout that gives it autoscale still waits for its turn.
				if svc.Autoscale != nil {
					return nil, fmt.Errorf("service %q gets autoscale with its next rollout: scale it again once that "+
						"has started, which pins its count", spec.ServiceID(stack, svc.Name))
				}
				if svc.Mode != api.ModeReplicated {
					return nil, fmt.Errorf("service %q is %s in the queued release: only replicated services can be "+
						"scaled", spec.ServiceID(stack, svc.Name), svc.Mode)
				}
				changes = phrase.And(changes, phrase.Replicas(svc.Name, svc.Replicas, n))
				svc.Replicas = n
			}
		}
		return phrase.Scale(changes), nil
	})
}

// splitByRemoval divides the ids of services into those that a stack keeps, and those that it is about to remove.
func splitByRemoval(running *api.StackSpec, ids []string) (remaining, leaving []string) {
	for _, id := range ids {
		if _, name := spec.SplitServiceID(id); spec.Find(running.GetServices(), name) != nil {
			remaining = append(remaining, id)
		} else {
			leaving = append(leaving, id)
		}
	}
	return remaining, leaving
}

// keepQueuedRelease gives the draft of a scale the content of the stack's queued release, if there is one. The draft
// takes that one's place in the queue, and would otherwise drop its changes, which have reached no service yet.
func (d *Draft) keepQueuedRelease(v state.View) {
	newest := v.Release(d.Release.Stack, d.Base)
	if newest.GetPhase() == api.PhaseQueued {
		d.Release.Spec = proto.CloneOf(newest.Spec)
		d.Release.Source = proto.CloneOf(newest.Source)
		d.replacesQueued = true
	}
}

// CheckStarted returns an error if the stack of a service is stopped.
func CheckStarted(v state.View, service string) error {
	return checkStackStarted(v, v.Service(service).GetStack())
}

func checkStackStarted(v state.View, stack string) error {
	if !v.Stack(stack).GetStopped() {
		return nil
	}
	if !canStart(v, stack) {
		return refusal(Blocked, fmt.Errorf("stack %q is stopped, and its ports or routes conflict with another "+
			"stack's: deploy it with other ones, or stop the other stack before you start this one", stack))
	}
	return refusal(Blocked, fmt.Errorf("stack %q is stopped: `orch stack start %s` starts it", stack, stack))
}

// Restart returns a draft that replaces all tasks of a service.
func (b *Builder) Restart(ctx context.Context, id string) (*Draft, error) {
	if err := CheckStarted(b.View(), id); err != nil {
		return nil, err
	}
	return b.amend(ctx, id, func(d *Draft, svc *api.ServiceSpec) (*api.Phrase, error) {
		svc.Task.Generation++ // this changes the version, and so replaces the tasks
		// Only an image without a digest is resolved. With pull = "always", the digest is dropped for that purpose.
		d.serviceToResolve = svc.Name
		if svc.Task.Pull == api.PullAlways {
			dropDigests(svc.Task)
		}
		return phrase.Restart(svc.Name), nil
	})
}

// dropDigests removes the digests from the images that a task and its sidecars pull from registries.
func dropDigests(t *api.TaskSpec) {
	// A build's name also has an @, but that is followed by its id, which no registry could resolve.
	if t.Build == nil {
		t.Image = spec.WithoutDigest(t.Image)
	}
	for _, side := range t.Sidecars {
		dropDigests(side.Task)
	}
}

// Update returns a draft that changes fields of a service's specification.
func (b *Builder) Update(ctx context.Context, id string, fields []*api.FieldChange) (*Draft, error) {
	if len(fields) == 0 {
		return nil, invalid("there is nothing to change")
	}
	if err := CheckStarted(b.View(), id); err != nil {
		return nil, err
	}
	return b.amend(ctx, id, func(d *Draft, svc *api.ServiceSpec) (*api.Phrase, error) {
		if err := d.editService(id, svc, fields); err != nil {
			return nil, err
		}
		var paths []string
		for _, field := range fields {
			markAsExplicit(svc, field.Path)
			paths = append(paths, field.Path)
		}
		return phrase.Update(svc.Name, strings.Join(paths, ", ")), nil
	})
}

// editService changes fields of the draft's service svc, whose id is given, unless only a playbook may change them.
func (d *Draft) editService(id string, svc *api.ServiceSpec, fields []*api.FieldChange) error {
	before := proto.CloneOf(svc)
	// The operator's values are checked against limits and grants, as a playbook's are.
	d.hasNewContent = true
	if err := spec.Edit(svc, fields); err != nil {
		return err
	}
	if svc.Name != before.Name {
		return errors.New("a service can't be renamed: declare it under another name, and remove this one")
	}
	setsCount := func(f *api.FieldChange) bool { return f.Path == "replicas" }
	if svc.Autoscale != nil && slices.ContainsFunc(fields, setsCount) {
		return fmt.Errorf("service %q has autoscale: `orch service scale %[1]s=%d` pins its count, "+
			"and its playbook sets min and max", id, svc.Replicas)
	}
	if err := editBuilds(before, svc); err != nil {
		return err
	}
	if svc.Task.GetImage() != before.Task.GetImage() {
		d.serviceToResolve = before.Name
		d.setSource(before.Name, nil) // the commit of the new image is unknown
	}
	return nil
}

// markAsExplicit marks a field as set by an operator, if orch would otherwise take its value for a default. A drain of
// 10s looks like the default, which doesn't limit tasks that are scaled away. And chooseOrders would overwrite the
// order of a policy that has OverlapIfUnwritten or OverlapIfServing.
func markAsExplicit(svc *api.ServiceSpec, field string) {
	switch {
	case field == "task.drain":
		svc.FixedDrain = svc.Task.GetDrain().AsDuration() == spec.DefaultDrain
	case field == "update.order" && svc.Update != nil:
		svc.Update.OverlapIfUnwritten, svc.Update.OverlapIfServing = false, false
	case field == "rollback.order" && svc.Rollback != nil:
		svc.Rollback.OverlapIfUnwritten, svc.Rollback.OverlapIfServing = false, false
	}
}

// RemoveService returns a draft without one service. Unless it is forced, it refuses to break other stacks.
func (b *Builder) RemoveService(ctx context.Context, id string, force bool) (*Draft, error) {
	v := b.View()
	svc := v.Service(id)
	if svc == nil || svc.Removed {
		return nil, &Missing{"service", id}
	}
	st := v.Stack(svc.Stack)
	d := draftOfRunning(v, st)
	d.KeepStopped = st.Stopped
	d.Release.CausePhrase = phrase.Remove(svc.Name)
	stack := d.Release.Spec
	needsIt := func(other *api.ServiceSpec) bool { return slices.Contains(spec.Needs(other), svc.Name) }
	if dependents := spec.Names(filter(stack.Services, needsIt)); len(dependents) > 0 {
		return nil, invalid("cannot remove service %q: %s depends on it", svc.Id, strings.Join(dependents, ", "))
	}
	stack.Services = slices.DeleteFunc(stack.Services, func(s *api.ServiceSpec) bool { return s.Name == svc.Name })
	if _, err := b.complete(ctx, d); err != nil {
		return nil, err
	}
	if err := refuseBroken(d.Broken); err != nil && !force {
		return nil, err
	}
	return d, nil
}

// Rotate returns a draft that gives a stack's tasks another value of a secret. The value becomes current with the
// release, unless it already is. The draft has no Changes if the stack has that value already.
func (b *Builder) Rotate(ctx context.Context, stack string, value *api.SecretValue) (*Draft, error) {
	v := b.View()
	st := v.Stack(stack)
	if st == nil {
		return nil, &Missing{"stack", stack}
	}
	d := draftOfRunning(v, st)
	d.KeepStopped = st.Stopped
	d.Release.CausePhrase = phrase.RotateSecret(value.Name)
	d.hasNewContent = true // limits and grants apply, as in editService
	// complete gives the tasks the value in d.newSecrets, or else the current one.
	if v.CurrentSecret(value.Stack, value.Name).GetDigest() != value.Digest {
		d.newSecrets = []*api.SecretValue{proto.CloneOf(value)}
	}
	if _, err := b.complete(ctx, d); err != nil {
		return nil, err
	}
	d.warnOfRotationGaps()
	return d, nil
}

// keepGenerations keeps a release from undoing `orch service restart`. A restart raises the generation, and a playbook
// or an older release has a lower one, which would replace the tasks again.
func keepGenerations(v state.View, stack *api.StackSpec) {
	for _, svc := range stack.Services {
		if old := v.Service(spec.ServiceID(stack.Name, svc.Name)); old != nil {
			svc.Task.Generation = max(svc.Task.Generation, old.Spec.Task.GetGeneration())
		}
	}
}
