package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// Plan evaluates a bundle and returns what applying it would change.
func (s *Server) Plan(
	ctx context.Context, r *connect.Request[api.PlanRequest],
) (*connect.Response[api.PlanResponse], error) {
	drafts := s.drafts()
	d, err := drafts.ForPlan(ctx, r.Msg)
	if err != nil {
		return nil, s.draftError(err)
	}
	plan, err := drafts.Plan(ctx, d)
	if err != nil {
		return nil, s.draftError(err)
	}
	plan.Reaches = changedReaches(s.Store.View(), d)
	plan.Detached = s.detached(ctx, d, true)
	if access.HasViewers(s.Store.View(), plan.Stack) {
		plan.ReadableConfigs = d.ReadableConfigs()
	}
	return connect.NewResponse(&api.PlanResponse{Plan: plan}), nil
}

// Apply evaluates a bundle and commits it as the stack's next release.
func (s *Server) Apply(
	ctx context.Context, r *connect.Request[api.ApplyRequest],
) (*connect.Response[api.ApplyResponse], error) {
	drafts := s.drafts()
	d, err := drafts.FromPlaybook(ctx, r.Msg)
	if err == nil {
		err = drafts.Check(ctx, d, r.Msg)
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	reverts := d.Reverts(s.Store.View(), time.Now())
	detached := s.detached(ctx, d, true)
	empty := draft.EmptyStarts(detached)
	if len(reverts) > 0 && r.Msg.Confirm || len(empty) > 0 && (r.Msg.Confirm || r.Msg.GuardData) {
		out := unconfirmed(d)
		out.Reverts, out.Detached, out.SpecHash = reverts, detached, d.Hash()
		if !r.Msg.GuardData { // an older client only shows this list
			for _, x := range empty {
				out.Reverts = append(out.Reverts, x.Text)
			}
		}
		return connect.NewResponse(out), nil
	}
	out, err := s.commit(ctx, d)
	if err == nil {
		out.Msg.Reverts, out.Msg.Detached = reverts, detached
	}
	return out, err
}

func (s *Server) drafts() *draft.Builder {
	return &draft.Builder{
		View: s.Store.View, Key: s.Key, Watch: s.Watch, Evaluator: s.Evaluator, Strategy: s.Strategy, Nodes: s.Nodes,
		Admit: s.admit, MayFindNetwork: mayFindNetwork,
	}
}

// unconfirmed returns the response to a request that only asks what a draft would change.
func unconfirmed(d *draft.Draft) *api.ApplyResponse {
	return &api.ApplyResponse{
		Stack: d.Release.Stack, Release: d.Base, Changes: d.Changes, Volumes: d.Volumes, Unconfirmed: true,
		Source: d.Release.Source, Pace: d.Release.Pace,
	}
}

// commit proposes a draft, unless it changes nothing.
func (s *Server) commit(ctx context.Context, d *draft.Draft) (*connect.Response[api.ApplyResponse], error) {
	out := &api.ApplyResponse{
		Stack: d.Release.Stack, Release: d.Base, Changes: d.Changes, Images: d.Images,
		Warnings: slices.Concat(s.drafts().Warnings(ctx, d), d.Broken), Stopped: d.KeepStopped, Volumes: d.Volumes,
		Pace: d.Release.Pace,
	}
	if v := s.Store.View(); !d.IsNeeded(v) && !d.IsRetry(v) && !d.IsRenewal() && !d.IsFromOtherFile(v) {
		return connect.NewResponse(out), nil
	}
	c := d.Command(ca.From(ctx).ID)
	audit.Describe(ctx, draft.AuditEntry(c.GetPutRelease()))
	before := s.Store.View()
	r, err := s.propose(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, note := range draft.SubnetNotes(before, s.Store.View(), out.Stack) {
		if !slices.Contains(out.Warnings, note) { // a simulation may have foreseen it
			out.Warnings = append(out.Warnings, note)
		}
	}
	out.Release, out.Changed, out.Source = r.Release, true, state.OwnSource(d.Release)
	out.ExpiresAt = s.Store.View().Stack(out.Stack).GetExpiresAt()
	return connect.NewResponse(out), nil
}

// draftError returns an error of package draft with the code that clients act on.
func (s *Server) draftError(err error) error {
	var missing *draft.Missing
	var refusal *draft.Error
	switch {
	case errors.As(err, &missing):
		return notFound(s.Store.View(), missing.Noun, missing.Name)
	case errors.Is(err, draft.ErrEvaluator):
		return s.failed(err)
	case errors.As(err, &refusal):
		codes := map[draft.Kind]connect.Code{
			draft.Invalid: connect.CodeInvalidArgument, draft.NotFound: connect.CodeNotFound,
			draft.Blocked: connect.CodeFailedPrecondition, draft.Stale: connect.CodeAborted,
			draft.Internal: connect.CodeInternal,
		}
		return connect.NewError(codes[refusal.Kind], refusal.Err)
	}
	return err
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
