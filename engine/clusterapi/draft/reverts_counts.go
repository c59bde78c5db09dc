package draft

import (
	"context"
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// findPreviousCounts sets d.previousCounts, which shows what operators have scaled since the previous playbook.
func (b *Builder) findPreviousCounts(ctx context.Context, d *Draft) (err error) {
	v := b.View()
	d.previousCounts, err = b.declaredCounts(ctx, d.Release.Stack)
	if errors.As(err, new(Mistake)) {
		d.warn("warning: the stack's previous playbook can no longer be evaluated, so replica " +
			"counts that operators have set may be reverted; `orch service scale` sets them again")
		d.previousCounts = lastWithCause(v, d.Release.Stack, phrase.Run) // the newest that has a playbook's own counts
	} else if err != nil {
		return fmt.Errorf("%w: %w", ErrEvaluator, err)
	}
	return nil
}

// declaredCounts returns the newest release that a playbook has made, with that playbook's own replica counts, or nil.
// A release with --keep has the operators' counts instead, so its playbook is evaluated again. The result then only has
// the stack, the number and the spec.
func (b *Builder) declaredCounts(ctx context.Context, stack string) (*api.Release, error) {
	v := b.View()
	deployment := lastDeployment(v, stack)
	withoutKeep := lastWithCause(v, stack, phrase.Run)
	if deployment == withoutKeep {
		return withoutKeep, nil
	}
	s, _, err := b.Evaluator.Evaluate(ctx, v.Bundle(deployment.BundleHash), deployment.ParamsJson)
	if err != nil {
		return nil, err
	}
	return &api.Release{Stack: stack, Number: deployment.Number, Spec: s}, nil
}

// scaledService is a replica count that an operator changed.
type scaledService struct {
	service  *api.ServiceSpec // as declared
	replicas int32            // as running
	by       *api.Release
}

// scaledServices returns the services that an operator has scaled since a deployment, which may be nil, and for which
// next still declares the deployment's count.
func scaledServices(v state.View, deployment *api.Release, next *api.StackSpec) []scaledService {
	if deployment == nil {
		return nil
	}
	var all []scaledService
	for _, svc := range next.GetServices() {
		running := v.Service(spec.ServiceID(deployment.Stack, svc.Name))
		if svc.Mode != api.ModeReplicated || running == nil || running.Removed {
			continue
		}
		if !hasCount(deployment, svc.Name, svc.Replicas) {
			continue // the playbook changes the count on purpose
		}
		if running.Spec.Replicas == svc.Replicas {
			continue
		}
		if svc.Autoscale != nil || running.Spec.Autoscale != nil || serviceIn(deployment, svc.Name).Autoscale != nil {
			continue // with autoscale, `replicas` is only the first count
		}
		if by := scaledBy(v, deployment, svc.Name, running.Spec.Replicas); by != nil {
			all = append(all, scaledService{service: svc, replicas: running.Spec.Replicas, by: by})
		}
	}
	return all
}

// scaledBy returns the release in which an operator has set a service's present count, or nil.
func scaledBy(v state.View, deployment *api.Release, service string, replicas int32) *api.Release {
	by := introducedBy(v, deployment, func(r *api.Release) bool { return hasCount(r, service, replicas) })
	if by != nil && by.Number < deployment.Number && phrase.CauseOf(by).GetCode() == phrase.Run.Code {
		return nil // the deployment was rolled back to the count of an earlier playbook
	}
	return by
}

// hasCount reports whether a release, which may be nil, declares a service with that many replicas.
func hasCount(r *api.Release, service string, replicas int32) bool {
	svc := serviceIn(r, service)
	return svc != nil && svc.Replicas == replicas
}
