package clusterapi

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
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
	plan.Warnings = append(plan.Warnings, memoryLimitWarnings(ctx, s.Store.View(), s.Nodes, d.Release.Spec)...)
	plan.Warnings = append(plan.Warnings, s.noteDefaultBackups(ctx, d)...)
	plan.Reaches = changedReaches(s.Store.View(), d)
	plan.Detached = s.findDetachedData(ctx, d, withSizes)
	return connect.NewResponse(&api.PlanResponse{Plan: plan}), nil
}

// Apply evaluates a bundle and commits it as the stack's next release.
func (s *Server) Apply(
	ctx context.Context, r *connect.Request[api.ApplyRequest],
) (*connect.Response[api.ApplyResponse], error) {
	drafts := s.drafts()
	d, err := drafts.FromPlaybook(ctx, r.Msg)
	if err == nil {
		err = drafts.Check(ctx, d, r.Msg) // refuses a stale plan, and harm that the request doesn't accept
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	accepted := r.Msg.Accept
	if r.Msg.Replace {
		accepted = append(accepted, api.RiskOtherProject, api.RiskOtherEnv)
	}
	reverts := d.Reverts(s.Store.View(), time.Now())
	detached := s.findDetachedData(ctx, d, withSizes)
	risks := s.settleRisks(ctx, d, detached, accepted)
	// With Confirm, the client wants to ask the operator, and sends the request again once that agrees.
	asksAboutReverts := len(reverts) > 0 && r.Msg.PlanHash == "" // a saved plan has shown them
	if r.Msg.Confirm && (asksAboutReverts || len(risks) > 0) {
		out := previewOf(d)
		out.Detached, out.Risks = detached, risks
		if asksAboutReverts {
			out.Reverts = reverts
		}
		out.SpecHash = d.Hash() // lets the next request insist on the spec that the operator was asked about
		return connect.NewResponse(out), nil
	}
	if err := draft.RefuseRisks(risks); err != nil {
		return nil, s.draftError(err)
	}
	// These compare the draft with what the stack runs, so they come before the commit.
	notes := append(memoryLimitWarnings(ctx, s.Store.View(), s.Nodes, d.Release.Spec), s.noteDefaultBackups(ctx, d)...)
	out, err := s.commit(ctx, d)
	if err == nil {
		out.Msg.Reverts, out.Msg.Detached = reverts, detached
		out.Msg.Warnings = append(out.Msg.Warnings, notes...)
	}
	return out, err
}

func (s *Server) drafts() *draft.Builder {
	return &draft.Builder{
		View: s.Store.View, Key: s.Key, Watch: s.Watch, Evaluator: s.Evaluator, Strategy: s.Strategy, Nodes: s.Nodes,
		Admit: s.admit, MayFindNetwork: mayFindNetwork,
	}
}

// previewOf returns the response to a request that only asks what a draft would change.
func previewOf(d *draft.Draft) *api.ApplyResponse {
	return &api.ApplyResponse{
		Stack: d.Release.Stack, Release: d.Base, Changes: d.Changes, Volumes: d.Volumes, Unconfirmed: true,
		Source: d.Release.Source, Pace: d.Release.Pace,
	}
}

// commit proposes a draft, unless it changes nothing.
// Then the response names the stack's present release, d.Base. d.Broken warns of what other stacks would lose.
func (s *Server) commit(ctx context.Context, d *draft.Draft) (*connect.Response[api.ApplyResponse], error) {
	out := &api.ApplyResponse{
		Stack: d.Release.Stack, Release: d.Base, Changes: d.Changes, Images: d.Images,
		Warnings: slices.Concat(s.drafts().Warnings(ctx, d), d.Broken), Stopped: d.KeepStopped, Volumes: d.Volumes,
		Pace: d.Release.Pace,
	}
	if !d.NeedsRelease(s.Store.View()) {
		return connect.NewResponse(out), nil
	}
	c := d.Command(ca.From(ctx).ID)
	audit.Describe(ctx, draft.AuditEntry(c.GetPutRelease()))
	before := s.Store.View()
	r, err := s.propose(ctx, c)
	if err != nil {
		return nil, err
	}
	// Subnets are allocated when the entry is applied, so only the state after it shows what the networks have got.
	for _, note := range draft.SubnetNotes(before, s.Store.View(), out.Stack) {
		if !slices.Contains(out.Warnings, note) { // a simulation may have foreseen it
			out.Warnings = append(out.Warnings, note)
		}
	}
	out.Changed = true
	out.Release = r.Release
	out.Source = state.OwnSource(d.Release)
	out.ExpiresAt = s.Store.View().Stack(out.Stack).GetExpiresAt()
	return connect.NewResponse(out), nil
}
