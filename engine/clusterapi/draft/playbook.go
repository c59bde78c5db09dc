package draft

import (
	"context"
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// FromPlaybook evaluates the bundle of req, and returns its draft. Check says whether that may be committed.
func (b *Builder) FromPlaybook(ctx context.Context, req *api.ApplyRequest) (*Draft, error) {
	d, err := b.evaluate(ctx, req)
	if err != nil {
		return nil, err
	}
	d, err = b.completePlaybook(ctx, d, req)
	if err == nil && d.differsFromSavedPlan() {
		return b.redraftForLegacyPlan(ctx, d, req)
	}
	return d, err
}

// ForPlan is like FromPlaybook for a draft that is only planned. Its builds don't need images yet.
func (b *Builder) ForPlan(ctx context.Context, plan *api.PlanRequest) (*Draft, error) {
	req := &api.ApplyRequest{
		Bundle: plan.Bundle, ParamsJson: plan.ParamsJson, Secrets: plan.Secrets, Builds: plan.Builds,
		Refresh: plan.Refresh, Prune: plan.Prune, Checkout: plan.Checkout,
	}
	d, err := b.evaluate(ctx, req)
	if err != nil {
		return nil, err
	}
	d.isPlan = true
	return b.completePlaybook(ctx, d, req)
}

// completePlaybook completes the draft of an evaluated playbook. All steps that edit its spec come before complete,
// which validates the result. The steps after it only add warnings and changes for operators to read.
func (b *Builder) completePlaybook(ctx context.Context, d *Draft, req *api.ApplyRequest) (*Draft, error) {
	if err := checkCluster(b.View(), d.Release.Spec); err != nil {
		return nil, err
	}
	err := b.findPreviousCounts(ctx, d)
	if err != nil {
		return nil, err
	}
	if req.Keep {
		for _, scaled := range scaledServices(b.View(), d.previousCounts, d.Release.Spec) {
			scaled.service.Replicas = scaled.replicas
		}
	}
	if d.Release.Source, err = givenSource(req.Source); err != nil {
		return nil, err
	}
	d.Release.Checkout = recordedCheckout(b.View(), req.Checkout)
	if v := b.View(); v.Stack(d.Release.Stack) != nil {
		inheritRootCommits(currentRelease(v, v.Stack(d.Release.Stack)), d.Release)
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
	b.warnOfNodes(ctx, d)
	// The code of alerts and scaling policies is in the bundle, not in the spec. If nothing else has changed, an edit
	// to that code must still cause a release.
	if len(d.Changes) == 0 {
		d.Changes = d.functionChanges(b.View())
	}
	if d.isPlan {
		d.WarnOfRisks(b.View())
	}
	d.noteSelfHealing(b.View())
	return d, nil
}

// checkCluster refuses a stack that names another cluster.
func checkCluster(v state.View, stack *api.StackSpec) error {
	if name := v.Cluster().GetName(); stack.Cluster != "" && stack.Cluster != name {
		return refusal(Blocked, fmt.Errorf("nothing was changed: stack %q belongs on the cluster %q, but this is %q: "+
			"choose the cluster with --context", stack.Name, stack.Cluster, name))
	}
	return nil
}

// noteSelfHealing says so if a deployment is the first of its stack since the upgrade that brought these defaults.
func (d *Draft) noteSelfHealing(v state.View) {
	st := v.Stack(d.Release.Stack)
	isFirst := st != nil && !st.SelfHealing && v.Cluster().GetVersion() >= state.SelfHealingSet
	if isFirst && d.NeedsRelease(v) {
		d.warn("note: from this release on, updates of the stack watch requests and replace several tasks at once. " +
			"orch also replaces tasks that keep failing their health checks, and spreads replicas that are all on " +
			"one node, unless they write to a volume.")
	}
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
		Warnings:        warnings,
		KeepStopped:     req.NoStart,
		bundle:          bundle,
		givenSecrets:    req.Secrets,
		givenBuilds:     req.Builds,
		refresh:         req.Refresh,
		prune:           req.Prune,
		savedPlanImages: req.Images,
		savedPlanHash:   req.SpecHash,
		isSavedPlan:     req.PlanHash != "",
		hasNewContent:   true,
	}, nil
}

// warnOfNodes warns of what the draft's services need, and the nodes that may run them lack.
func (b *Builder) warnOfNodes(ctx context.Context, d *Draft) {
	stack := d.Release.Spec
	d.warn(missingLabels(b.View(), stack)...)
	b.awaitRuntimes(ctx, stack)
	d.unreachable = unreachable(b.View(), stack)
	d.warn(d.unreachable...)
}
