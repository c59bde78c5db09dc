package clusterapi

import (
	"context"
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
	plan.Warnings = append(plan.Warnings, memoryLimitWarnings(ctx, s.Store.View(), s.Nodes, d.Release.Spec)...)
	plan.Reaches = changedReaches(s.Store.View(), d)
	plan.Detached = s.findDetachedData(ctx, d, withSizes)
	// Some operators can see this stack without being allowed to deploy it, so say which configs they could read.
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
		err = drafts.Check(ctx, d, r.Msg) // refuses a stale plan, and harm that the request doesn't accept
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	// Two things need the operator's consent: undoing a change that was made without the playbook, such as a scale, and
	// starting a service without the data that it has now. With Confirm, the client wants to ask about both, and with
	// GuardData, about the data. Then nothing is committed, and it sends the request again once the operator agrees.
	reverts := d.Reverts(s.Store.View(), time.Now())
	detached := s.findDetachedData(ctx, d, withSizes)
	emptyStarts := draft.EmptyStarts(detached)
	asksAboutReverts := len(reverts) > 0 && r.Msg.Confirm
	asksAboutData := len(emptyStarts) > 0 && (r.Msg.Confirm || r.Msg.GuardData)
	replacement := "" // with GuardCheckout, it also asks if the playbook may be meant for another stack
	if r.Msg.GuardCheckout && !r.Msg.Replace {
		replacement = d.Replacement(s.Store.View()).Text
	}
	asksAboutPasswords := len(d.Lockouts) > 0 && r.Msg.GuardPasswords
	asksAboutLoss := asksAboutReverts || asksAboutData || replacement != ""
	if asksAboutLoss || asksAboutPasswords {
		out := previewOf(d)
		if asksAboutPasswords {
			out.Lockouts = d.Lockouts
		}
		out.Reverts, out.Detached, out.Replacement = reverts, detached, replacement
		out.SpecHash = d.Hash() // lets the next request insist on the spec that the operator was asked about
		if !r.Msg.GuardData {   // an older client only shows this list
			for _, x := range emptyStarts {
				out.Reverts = append(out.Reverts, x.Text)
			}
		}
		return connect.NewResponse(out), nil
	}
	lowLimits := memoryLimitWarnings(ctx, s.Store.View(), s.Nodes, d.Release.Spec) // before the services change
	out, err := s.commit(ctx, d)
	if err == nil {
		out.Msg.Reverts, out.Msg.Detached = reverts, detached
		out.Msg.Warnings = append(out.Msg.Warnings, lowLimits...)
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
