package draft

import (
	"cmp"
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Rollback returns a draft that repeats a release of a stack; number 0 is the previous one that declares something
// else, or has other values of the secrets that go back. Release.Repeats has the number.
func (b *Builder) Rollback(ctx context.Context, stack string, number uint64) (*Draft, error) {
	v := b.View()
	if v.Stack(stack) == nil {
		return nil, &Missing{"stack", stack}
	}
	secrets := secretRollback{v: v, stack: stack, scope: b.RollbackSecrets}
	if number == 0 {
		var err error
		if number, err = defaultTarget(secrets); err != nil {
			return nil, err
		}
	}
	r := v.Release(stack, number)
	if r == nil {
		return nil, refusal(NotFound, fmt.Errorf(
			"stack %q has no release %d; `orch stack releases %s` lists those that are kept", stack, number, stack))
	}
	d := &Draft{Release: contentOf(r), Base: v.Stack(stack).Release, isRollback: true}
	d.inheritConfinement(v, v.Stack(stack))
	d.Release.CausePhrase = phrase.Rollback(number)
	d.Release.Repeats = number
	if r.Outcome != api.OutcomeSucceeded {
		d.warnf("Release %d has never succeeded.", number)
	}
	for _, svc := range d.Release.Spec.Services {
		d.avoidScalingToZero(v, number, svc)
	}
	if len(v.VolumeSnapshotsOf(stack)) > 0 {
		// The response mentions the snapshots that --data would use. An error only means that there are none to offer.
		d.Snapshots, _ = snapshotsFor(v, r)
	}
	// complete would refuse an external network that Docker no longer has.
	b.replaceDockerNetworks(ctx, d, r.Spec)
	if err := b.completeRollback(ctx, d, r, secrets); err != nil {
		return nil, err
	}
	// The specs may be equal while the code of alerts or scaling policies differs, which is in the bundle.
	if len(d.Changes) == 0 {
		d.Changes = d.functionChanges(v)
	}
	return d, nil
}

// defaultTarget returns the release that the rollback of a stack deploys if none is named.
func defaultTarget(secrets secretRollback) (uint64, error) {
	v, stack := secrets.v, secrets.stack
	if wasAborted(v.Release(stack, v.Stack(stack).Release)) {
		return rollbackTarget(v, stack) // it asks for a number
	}
	if _, target := secrets.lastChange(); target != nil {
		return target.Number, nil
	}
	number, err := rollbackTarget(v, stack)
	if err == nil {
		return number, nil
	}
	if rotation := rotationNote(v, stack); rotation != "" {
		return 0, refusal(Blocked, fmt.Errorf("%w. %s", err, rotation))
	}
	return 0, secrets.explainRefusal(err)
}

// completeRollback is complete for a rollback to target, with the secrets that go back and notes about the others.
func (b *Builder) completeRollback(ctx context.Context, d *Draft, target *api.Release, secrets secretRollback) error {
	if note := rotationNote(secrets.v, secrets.stack); note != "" && secrets.scope != AllSecrets {
		d.warn(note)
	}
	if err := secrets.restore(d, target); err != nil {
		return err
	}
	if _, err := b.complete(ctx, d); err != nil {
		return err
	}
	secrets.noteKept(d, target)
	return nil
}

// RollbackService returns a draft that returns one service to its previous spec, and leaves the rest of its stack
// unchanged. Release.Origins has the release that the spec comes from.
func (b *Builder) RollbackService(ctx context.Context, id string) (*Draft, error) {
	v := b.View()
	if svc := v.Service(id); svc == nil || svc.Removed {
		return nil, &Missing{"service", id}
	}
	stack, name := spec.SplitServiceID(id)
	secrets := secretRollback{v: v, stack: stack, service: name, scope: b.RollbackSecrets}
	_, from := secrets.lastChange()
	if from == nil {
		var err error
		if from, err = serviceRollbackTarget(v, id); err != nil {
			return nil, secrets.explainRefusal(err)
		}
	}
	st := v.Stack(stack)
	d := draftOfRunning(v, st)
	d.KeepStopped = st.Stopped // unlike Rollback, this changes only a part of the stack, and so doesn't start it
	d.isRollback = true
	if v.Release(stack, st.Release).GetOutcome() == api.OutcomeRolledBack && from.Number < st.StableRelease {
		d.warnf("Release %d was already rolled back. This goes back further, "+
			"from release %d to %d.", st.Release, st.StableRelease, from.Number)
	}
	for i, svc := range d.Release.Spec.Services {
		if svc.Name != name {
			continue
		}
		restored := proto.CloneOf(serviceIn(from, name))
		restored.Replicas = countAfterRollback(v.Service(id), svc, restored)
		d.avoidScalingToZero(v, from.Number, restored)
		if what, _ := ownFunctions(restored); what != "" && codeHash(v, from) != d.codeHash(v) {
			d.warnf("Service %s keeps the current code of its %s, which is part "+
				"of the playbook. `orch rollback %s` restores that too.", id, what, stack)
		}
		d.Release.Spec.Services[i] = restored
		d.setSource(name, spec.ServiceSource(from.Source, name))
	}
	// The files of a Compose project's folder are declared in its volume, not in the service's spec.
	d.restoreProjectFiles(from.Spec, name)
	d.Release.CausePhrase = phrase.RollbackService(name, from.Number)
	// If the restored spec came from an operator who is limited to some stacks, those limits come back with it.
	d.Release.ConfinedTo = cmp.Or(d.Release.ConfinedTo, from.ConfinedTo)
	d.Release.Origins = map[string]uint64{name: from.Number}
	b.replaceDockerNetworks(ctx, d, from.Spec)
	if err := b.completeRollback(ctx, d, from, secrets); err != nil {
		return nil, err
	}
	return d, nil
}

// countAfterRollback returns the replicas of a service that goes back from one spec to another. The rollback of a
// single service doesn't scale it, so that is the running count wherever one applies.
func countAfterRollback(svc *api.Service, running, restored *api.ServiceSpec) int32 {
	switch {
	case running.Mode != api.ModeReplicated || restored.Mode != api.ModeReplicated:
		return restored.Replicas
	case restored.Autoscale != nil:
		return restored.Replicas // that is only the first count, and Apply keeps the present one
	case state.IsAsleep(svc):
		return restored.Replicas // without autoscale, nothing would wake it from 0
	case running.Autoscale != nil:
		return state.Replicas(svc) // the autoscaler's count isn't in the spec
	}
	return running.Replicas
}

// rotationNote says how to undo the rotation of a secret that a stack is rolling out, or returns "" if there is none.
func rotationNote(v state.View, stack string) string {
	r := v.Underway(stack)
	if r.GetPhase() != api.PhaseForward || phrase.CauseOf(r).GetCode() != phrase.RotateSecret("").Code {
		return ""
	}
	for _, step := range r.Steps {
		id := spec.ServiceID(stack, step.Service)
		isRollingOut := step.Action == api.ActionRollout && step.State == api.StepBegun
		// A rollout that has failed is on its way back to the old value before its release is.
		if isRollingOut && status.CanAbort(v.Rollout(v.Service(id).GetRolloutId())) {
			return fmt.Sprintf("Release %d is rotating a secret, and a rollback keeps the new value. To return to the "+
				"old one, run `orch rollout abort %s` instead.", r.Number, id)
		}
	}
	return ""
}

// avoidScalingToZero changes s, which a rollback takes from a release, so that it doesn't stop its service only because
// an operator had scaled that to 0 then.
func (d *Draft) avoidScalingToZero(v state.View, release uint64, s *api.ServiceSpec) {
	id := spec.ServiceID(d.Release.Stack, s.Name)
	if n := v.KeptReplicas(v.Service(id), release, s); n > 0 {
		s.Replicas = n
		d.warnf("Service %s keeps running: an operator had scaled it to 0 in "+
			"release %d. `orch service scale %s=0` stops it.", id, release, id)
	}
}
