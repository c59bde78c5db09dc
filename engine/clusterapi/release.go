package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// draft is a release that is not committed yet.
type draft struct {
	release  *api.Release
	bundle   *api.Bundle
	base     uint64
	secrets  []*api.SecretValue
	given    []*api.GivenSecret // by the request
	changes  []*api.Change
	warnings []string
	broken   []string // see broken: what services of other stacks would lack
	// pins reports whether to resolve the tag of a service's image to a digest; nil: none. planned
	// holds the tags that a plan has resolved, images those of this draft.
	pins            func(service string) bool
	planned, images []*api.ResolvedImage
	// revive: the stack is removed or stopped and starts again, even without changes.
	revive bool
	// keepStopped: a stopped stack stays stopped, as the release changes only a part of it.
	keepStopped bool
}

// Plan evaluates a bundle and returns what applying it would change.
func (s *Server) Plan(
	ctx context.Context, r *connect.Request[api.PlanRequest],
) (*connect.Response[api.PlanResponse], error) {
	d, err := s.evaluate(ctx, &api.ApplyRequest{
		Bundle: r.Msg.Bundle, ParamsJson: r.Msg.ParamsJson, Secrets: r.Msg.Secrets,
	})
	if err != nil {
		return nil, err
	}
	plan, err := s.plan(ctx, d)
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.PlanResponse{Plan: plan}), nil
}

// Apply evaluates a bundle and commits it as the stack's next release.
func (s *Server) Apply(
	ctx context.Context, r *connect.Request[api.ApplyRequest],
) (*connect.Response[api.ApplyResponse], error) {
	d, err := s.evaluate(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	if want := r.Msg.SpecHash; want != "" && (want != d.hash() || r.Msg.BaseRelease != d.base) {
		return nil, connect.NewError(connect.CodeAborted,
			fmt.Errorf("the plan is stale: stack %q or the playbook has changed since it was made; plan again",
				d.release.Stack))
	}
	if want := r.Msg.PlanHash; want != "" {
		plan, err := s.plan(ctx, d)
		if err != nil {
			return nil, err
		}
		if plan.Hash != want {
			return nil, connect.NewError(connect.CodeAborted,
				fmt.Errorf("what would be done to stack %q is no longer what the plan says: %s; plan again",
					d.release.Stack, stale(r.Msg, plan)))
		}
	}
	if why := otherFile(s.Store.View(), d.release, d.bundle); why != "" && !r.Msg.Replace {
		return nil, connect.NewError(connect.CodeFailedPrecondition, errors.New(why))
	}
	if !r.Msg.Force {
		if err := intact(d.broken); err != nil {
			return nil, err
		}
		if err := s.refuse(ctx, d); err != nil {
			return nil, err
		}
	}
	var reverts []string
	if len(d.changes) > 0 {
		reverts = Reverts(s.Store.View(), d.release, time.Now())
	}
	if len(reverts) > 0 && r.Msg.Confirm {
		return connect.NewResponse(&api.ApplyResponse{
			Stack: d.release.Stack, Release: d.base, Changes: d.changes, Reverts: reverts, Unconfirmed: true,
			SpecHash: d.hash(),
		}), nil
	}
	d.release.Cause = run
	if r.Msg.Keep {
		d.release.Cause = runKept
	}
	out, err := s.commit(ctx, d)
	if err == nil {
		out.Msg.Reverts = reverts
	}
	return out, err
}

// evaluate returns a draft made from a bundle.
func (s *Server) evaluate(ctx context.Context, ask *api.ApplyRequest) (*draft, error) {
	b, params := ask.Bundle, ask.ParamsJson
	if b == nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New("there is no bundle"))
	}
	stack, warnings, err := s.Evaluator.Evaluate(ctx, b, params)
	if err == nil && ask.Keep {
		if params, err = keepParams(s.Store.View(), stack.Name, params); err == nil && params != ask.ParamsJson {
			stack, warnings, err = s.Evaluator.Evaluate(ctx, b, params)
		}
	}
	var mistake Mistake
	switch {
	case errors.As(err, &mistake):
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, s.failed(fmt.Errorf("cannot evaluate playbooks: %w", err))
	}
	if ask.Keep {
		keepScales(s.Store.View(), stack)
	}
	decrypted, err := s.decrypt(stack, b)
	if err != nil {
		return nil, err
	}
	d := &draft{bundle: b, warnings: warnings,
		pins: func(string) bool { return true }, planned: ask.Images, given: append(decrypted, ask.Secrets...),
		release: &api.Release{Stack: stack.Name, BundleHash: b.Hash, ParamsJson: params, Spec: stack},
	}
	if err := s.complete(ctx, d); err != nil {
		return nil, err
	}
	d.warnings = append(d.warnings, missingLabels(s.Store.View(), stack)...)
	if len(d.changes) == 0 { // any release brings the functions along
		d.changes = alertChanges(s.Store.View(), d.release)
	}
	return d, nil
}

// failed returns the error for a failure of this engine. Nothing was changed; if another engine may
// succeed, the error says to retry.
func (s *Server) failed(err error) error {
	name := s.Store.View().Node(s.NodeID).GetName()
	out := connect.NewError(connect.CodeInternal, fmt.Errorf("engine %q %w", name, err))
	if s.Engines.Failed(err) {
		out.Meta().Set(api.ReasonHeader, api.ReasonAgain)
	}
	return out
}

// complete validates a draft's spec and fills in what only the cluster knows.
func (s *Server) complete(ctx context.Context, d *draft) error {
	stack := d.release.Spec
	spec.Normalize(stack)
	if err := spec.Validate(stack); err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	d.release.By = ca.From(ctx).ID
	v := s.Store.View()
	if err := plausibleSize(v, stack); err != nil {
		return err
	}
	if err := elsewhere(v, stack); err != nil {
		return err
	}
	if err := volumesStay(v, stack); err != nil {
		return err
	}
	if err := externalObjects(v, stack); err != nil {
		return err
	}
	if err := networksJoin(v, stack); err != nil {
		return err
	}
	if err := d.references(v); err != nil {
		return err
	}
	if err := s.secrets(v, d); err != nil {
		return err
	}
	st := v.Stack(stack.Name)
	d.base = st.GetRelease()
	d.revive = st.GetStopped() && !d.keepStopped || st.GetRemoved()
	var old *api.StackSpec
	if st != nil && !st.Removed {
		old = effective(v, st)
		keepGenerations(v, stack)
	}
	if hint := inspectable(old, stack); hint != "" {
		d.warnings = append(d.warnings, hint)
	}
	if d.pins != nil {
		s.resolve(ctx, old, d)
	}
	d.changes = spec.Changes(old, stack)
	return nil
}

// commit proposes a draft, unless it changes nothing.
func (s *Server) commit(ctx context.Context, d *draft) (*connect.Response[api.ApplyResponse], error) {
	out := &api.ApplyResponse{
		Stack: d.release.Stack, Release: d.base, Changes: d.changes, Images: d.images,
		Warnings: slices.Concat(d.warnings, d.broken), Stopped: d.keepStopped,
	}
	if len(d.changes) == 0 && d.base > 0 && !d.revive && !s.stuck(d.release.Stack) {
		return connect.NewResponse(out), nil
	}
	r, err := s.propose(ctx, &api.Command{Kind: &api.Command_PutRelease{PutRelease: d.put()}})
	if err != nil {
		return nil, err
	}
	out.Release, out.Changed = r.Release, true
	return connect.NewResponse(out), nil
}

// stuck reports whether the newest release of a stack failed or is halted, so that the same release
// is a retry.
func (s *Server) stuck(stack string) bool {
	v := s.Store.View()
	r := v.Release(stack, v.Stack(stack).GetRelease())
	if o := r.GetOutcome(); o != "" {
		return o != api.OutcomeSucceeded
	}
	return slices.ContainsFunc(v.ServicesOf(stack), func(svc *api.Service) bool {
		return state.Halted(v.Rollout(svc.RolloutId))
	})
}
