package draft

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// FromPlaybook evaluates the bundle of req, and returns its draft. Check says whether that may be committed.
func (b *Builder) FromPlaybook(ctx context.Context, req *api.ApplyRequest) (*Draft, error) {
	return b.fromPlaybook(ctx, req, false)
}

// ForPlan is like FromPlaybook for a draft that is only planned. Its builds don't need images yet.
func (b *Builder) ForPlan(ctx context.Context, req *api.PlanRequest) (*Draft, error) {
	return b.fromPlaybook(ctx, &api.ApplyRequest{
		Bundle: req.Bundle, ParamsJson: req.ParamsJson, Secrets: req.Secrets, Builds: req.Builds, Refresh: req.Refresh,
		Prune: req.Prune,
	}, true)
}

// fromPlaybook evaluates a playbook and completes its draft. All steps that edit the evaluated spec come before
// complete, which validates the result. The steps after it only add warnings and changes for operators to read.
func (b *Builder) fromPlaybook(ctx context.Context, req *api.ApplyRequest, onlyPlan bool) (*Draft, error) {
	d, err := b.evaluate(ctx, req)
	if err != nil {
		return nil, err
	}
	d.onlyPlan = onlyPlan
	if err := b.settleCounts(ctx, d, req.Keep); err != nil {
		return nil, err
	}
	if d.Release.Source, err = givenSource(req.Source); err != nil {
		return nil, err
	}
	if req.NoStart {
		if err := checkNoStart(b.View(), d.Release.Stack); err != nil {
			return nil, err
		}
	}
	if err := d.keepForOldCLI(b.View()); err != nil { // the volumes that the CLI of 0.1.0 leaves out of Compose files
		return nil, err
	}
	if err := b.resolveComposeNetworks(ctx, d); err != nil {
		return nil, err
	}
	if _, err := b.complete(ctx, d); err != nil {
		return nil, err
	}
	d.noteUnkept(b.View())
	b.warnOfNodes(ctx, d)
	// The code of alerts and scaling policies is in the bundle, not in the spec. If nothing else has changed, an edit
	// to that code must still cause a release.
	if len(d.Changes) == 0 {
		d.Changes = d.functionChanges(b.View())
	}
	return d, nil
}

// evaluate runs the playbook of a request, and returns a draft with its spec and the request's options.
func (b *Builder) evaluate(ctx context.Context, req *api.ApplyRequest) (*Draft, error) {
	bundle, params := req.Bundle, req.ParamsJson
	if bundle == nil {
		return nil, refusal(Invalid, errors.New("there is no bundle"))
	}
	stack, warnings, err := b.Evaluator.Evaluate(ctx, bundle, params)
	if err == nil && req.Keep {
		// --keep adds the stack's current parameters, but only the first evaluation has shown which stack that is.
		params, err = keepParams(b.View(), stack.Name, params)
		if err == nil && params != req.ParamsJson {
			stack, warnings, err = b.Evaluator.Evaluate(ctx, bundle, params)
		}
	}
	switch {
	case errors.As(err, new(Mistake)):
		return nil, refusal(Invalid, err)
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrEvaluator, err)
	}
	cause := phrase.Run
	if req.Keep {
		cause = phrase.RunKeep
	}
	return &Draft{
		Release: &api.Release{
			Stack: stack.Name, BundleHash: bundle.Hash, ParamsJson: params, Spec: stack, CausePhrase: cause,
		},
		Warnings:     warnings,
		KeepStopped:  req.NoStart,
		bundle:       bundle,
		given:        req.Secrets,
		built:        req.Builds,
		resolvesTags: func(string) bool { return true },
		refresh:      req.Refresh,
		prune:        req.Prune,
		planned:      req.Images,
		plannedHash:  req.SpecHash,
		newContent:   true,
	}, nil
}

// settleCounts finds the replica counts of the previous playbook, which show what operators have scaled since. With
// --keep, the draft gets the operators' counts.
func (b *Builder) settleCounts(ctx context.Context, d *Draft, keep bool) error {
	counted, err := b.declaredCounts(ctx, d.Release.Stack)
	if errors.As(err, new(Mistake)) {
		d.warn("warning: the stack's previous playbook can no longer be evaluated, so replica " +
			"counts that operators have set may be reverted; `orch service scale` sets them again")
	} else if err != nil {
		return fmt.Errorf("%w: %w", ErrEvaluator, err)
	}
	// After a Mistake, counted is the last deployment without --keep, or nil. Draft.Reverts compares with it.
	d.counted = counted
	if keep && counted != nil {
		for _, change := range scaledServices(b.View(), counted, d.Release.Spec) {
			change.service.Replicas = change.replicas
		}
	}
	return nil
}

// warnOfNodes warns of what the draft's services need, and the nodes that may run them lack.
func (b *Builder) warnOfNodes(ctx context.Context, d *Draft) {
	stack := d.Release.Spec
	d.warn(missingLabels(b.View(), stack)...)
	b.awaitRuntimes(ctx, stack)
	d.unreachable = unreachable(b.View(), stack)
	d.warn(d.unreachable...)
	d.warn(podmanWarnings(b.View(), stack)...)
}

// Check returns an error if the draft of a playbook must not be committed: it differs from the plan that req carries
// out, or it would do harm that req doesn't accept with Replace or Force.
func (b *Builder) Check(ctx context.Context, d *Draft, req *api.ApplyRequest) error {
	// A request that carries out a plan has its hashes. SpecHash covers the spec. PlanHash also covers the ops of the
	// rollouts, so comparing it needs a simulation.
	if want := req.SpecHash; want != "" && (want != d.Hash() || req.BaseRelease != d.Base) {
		why := fmt.Sprintf("stack %q or the playbook has changed since it was made, or orch was upgraded",
			d.Release.Stack)
		// The order of a Compose service's update is part of the spec, and may change without any release (see
		// project_order.go).
		if req.BaseRelease == d.Base && slices.ContainsFunc(d.Release.Spec.Services, hasObservedOrder) {
			why += ", or tasks have changed a writable folder, which decides whether they stop first"
		}
		return refusal(Stale, fmt.Errorf("the plan is stale: %s; plan again", why))
	}
	if want := req.PlanHash; want != "" {
		plan, err := b.simulate(ctx, d)
		if err != nil {
			return err
		}
		if plan.Hash != want {
			return refusal(Stale, fmt.Errorf(
				"the plan for stack %q is out of date: %s; plan again",
				d.Release.Stack, whyStale(req, plan)))
		}
	}
	if why := otherFile(b.View(), d.Release, d.bundle); why != "" && !req.Replace {
		return refusal(Blocked, errors.New(why))
	}
	if req.Force {
		return nil
	}
	if err := refuseBroken(d.Broken); err != nil {
		return err
	}
	if err := refuseUnreachable(d); err != nil {
		return err
	}
	return b.refuseHopeless(ctx, d)
}
