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

func (b *Builder) fromPlaybook(ctx context.Context, req *api.ApplyRequest, onlyPlan bool) (*Draft, error) {
	bundle, params := req.Bundle, req.ParamsJson
	if bundle == nil {
		return nil, refusal(Invalid, errors.New("there is no bundle"))
	}
	stack, warnings, err := b.Evaluator.Evaluate(ctx, bundle, params)
	if err == nil && req.Keep {
		if params, err = keepParams(b.View(), stack.Name, params); err == nil && params != req.ParamsJson {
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
	counted, err := b.declaredCounts(ctx, stack.Name)
	if errors.As(err, new(Mistake)) {
		warnings = append(warnings, "warning: the stack's previous playbook can no longer be evaluated, so replica "+
			"counts that operators have set may be reverted; `orch service scale` sets them again")
	} else if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrEvaluator, err)
	}
	if req.Keep && counted != nil {
		for _, kept := range scaled(b.View(), counted, stack) {
			kept.service.Replicas = kept.replicas
		}
	}
	d := &Draft{bundle: bundle, Warnings: warnings, plannedHash: req.SpecHash, newContent: true,
		pins: func(string) bool { return true }, planned: req.Images, given: req.Secrets,
		built: req.Builds, onlyPlan: onlyPlan, counted: counted, refresh: req.Refresh, prune: req.Prune,
		Release: &api.Release{Stack: stack.Name, BundleHash: bundle.Hash, ParamsJson: params, Spec: stack},
	}
	if d.Release.Source, err = givenSource(req.Source); err != nil {
		return nil, err
	}
	if d.KeepStopped = req.NoStart; req.NoStart {
		if err := checkNoStart(b.View(), stack.Name); err != nil {
			return nil, err
		}
	}
	d.Release.CausePhrase = phrase.Run
	if req.Keep {
		d.Release.CausePhrase = phrase.RunKeep
	}
	if err := d.keepForOldCLI(b.View()); err != nil {
		return nil, err
	}
	if err := b.resolveComposeNetworks(ctx, d); err != nil {
		return nil, err
	}
	if _, err := b.complete(ctx, d); err != nil {
		return nil, err
	}
	d.noteUnkept(b.View())
	d.Warnings = append(d.Warnings, missingLabels(b.View(), stack)...)
	b.awaitFacts(ctx, stack)
	d.unreachable = unreachable(b.View(), stack)
	d.Warnings = slices.Concat(d.Warnings, d.unreachable, podmanWarnings(b.View(), stack))
	if len(d.Changes) == 0 { // any release brings the functions along
		d.Changes = d.functionChanges(b.View())
	}
	return d, nil
}

// Check returns an error if the draft of a playbook must not be committed: it differs from the plan that req carries
// out, or it would do harm that req doesn't accept with Replace or Force.
func (b *Builder) Check(ctx context.Context, d *Draft, req *api.ApplyRequest) error {
	if want := req.SpecHash; want != "" && (want != d.Hash() || req.BaseRelease != d.Base) {
		why := fmt.Sprintf("stack %q or the playbook has changed since it was made, or orch was upgraded",
			d.Release.Stack)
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
				d.Release.Stack, stale(req, plan)))
		}
	}
	if why := otherFile(b.View(), d.Release, d.bundle); why != "" && !req.Replace {
		return refusal(Blocked, errors.New(why))
	}
	if req.Force {
		return nil
	}
	if err := intact(d.Broken); err != nil {
		return err
	}
	if err := refuseUnreachable(d); err != nil {
		return err
	}
	return b.refuseHopeless(ctx, d)
}
