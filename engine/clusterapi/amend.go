package clusterapi

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/ca"
	"orch/engine/spec"
	"orch/engine/state"
)

// RollbackStack deploys an earlier release of a stack again, if asked with the data that it has last run on.
func (s *Server) RollbackStack(
	ctx context.Context, r *connect.Request[api.RollbackStackRequest],
) (*connect.Response[api.ApplyResponse], error) {
	drafts, err := s.rollbackDrafts(r.Msg.Secrets, r.Msg.KeepSecrets)
	if err != nil {
		return nil, err
	}
	var d *draft.Draft
	if r.Msg.Data {
		d, err = drafts.RollbackWithData(ctx, r.Msg.Stack, r.Msg.Release, ca.From(ctx).ID, time.Now())
	} else {
		d, err = drafts.Rollback(ctx, r.Msg.Stack, r.Msg.Release)
	}
	if err == nil {
		err = s.prepareRollback(ctx, d, r.Msg.Pace)
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	out, err := s.previewOrRollBack(ctx, d, isDryRun(r.Msg), r.Msg.Accept)
	if err == nil {
		out.Msg.Repeats, out.Msg.Snapshots = d.Release.Repeats, d.Snapshots // Repeats is the release that it returns to
	}
	return out, err
}

// RollbackService rolls one service back to an earlier version and leaves the rest of its stack
// unchanged.
func (s *Server) RollbackService(
	ctx context.Context, r *connect.Request[api.RollbackServiceRequest],
) (*connect.Response[api.ApplyResponse], error) {
	drafts, err := s.rollbackDrafts(r.Msg.Secrets, r.Msg.KeepSecrets)
	if err != nil {
		return nil, err
	}
	d, err := drafts.RollbackService(ctx, r.Msg.Service)
	if err != nil {
		return nil, s.draftError(err)
	}
	_, name := spec.SplitServiceID(r.Msg.Service)
	target := d.Release.Origins[name]
	// Without this check, two operators who confirm the same rollback would go back by two versions.
	if expected := r.Msg.ExpectedRelease; expected != 0 && expected != target {
		return nil, connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(
			"service %s has changed in the meantime, so a rollback would now go to release %d instead of %d: nothing "+
				"was rolled back, see `orch stack releases %s`", r.Msg.Service, target, expected, d.Release.Stack))
	}
	if err := s.prepareRollback(ctx, d, r.Msg.Pace); err != nil {
		return nil, s.draftError(err)
	}
	out, err := s.previewOrRollBack(ctx, d, isDryRun(r.Msg), r.Msg.Accept)
	if err == nil && isDryRun(r.Msg) { // a preview says which release and commit this one service returns to
		out.Msg.Repeats = target
		out.Msg.Source = spec.ServiceSource(out.Msg.Source, name)
	}
	return out, err
}

// rollbackDrafts returns the builder for a rollback that takes all secrets back, or none, or by default the automatic
// ones.
func (s *Server) rollbackDrafts(allSecrets, noSecrets bool) (*draft.Builder, error) {
	drafts := s.drafts()
	switch {
	case allSecrets && noSecrets:
		return nil, invalid("a rollback can't both take secrets back and keep them: set secrets or keep_secrets")
	case allSecrets:
		drafts.RollbackSecrets = draft.AllSecrets
	case noSecrets:
		drafts.RollbackSecrets = draft.NoSecrets
	}
	return drafts, nil
}

// previewOrRollBack is previewOrCommit for a rollback. Returning to earlier mounts is its purpose and deletes nothing,
// so the only detached data that counts as a risk is the files that tasks have changed.
func (s *Server) previewOrRollBack(
	ctx context.Context, d *draft.Draft, dryRun bool, accepted []string,
) (*connect.Response[api.ApplyResponse], error) {
	v := s.Store.View()
	d.Accept(v, accepted)
	risks := d.Risks(v, d.DetachedFiles(v), accepted)
	if dryRun {
		d.WarnOfRisks(v)
	} else if err := draft.RefuseRisks(risks); err != nil {
		return nil, s.draftError(err)
	}
	out, err := s.previewOrCommit(ctx, d, dryRun)
	if err == nil {
		out.Msg.Risks = risks
	}
	return out, err
}

// previewOrCommit commits a draft that may change mounts or, in a dry run, returns what it would change.
func (s *Server) previewOrCommit(
	ctx context.Context, d *draft.Draft, dryRun bool,
) (*connect.Response[api.ApplyResponse], error) {
	// Tell the operator about data that services would no longer have at their mounts. Measuring its size would take
	// too long, because the web UI previews rollbacks whenever it shows their buttons.
	detached := s.findDetachedData(ctx, d, withoutSizes)
	if dryRun {
		out := previewOf(d)
		out.Warnings, out.Detached = d.Warnings, detached
		return connect.NewResponse(out), nil
	}
	out, err := s.commit(ctx, d)
	if err == nil {
		out.Msg.Detached = detached
	}
	return out, err
}

// isDryRun reports whether the client only wants a preview, for the operator to confirm.
func isDryRun(request interface{ GetConfirm() bool }) bool { return request.GetConfirm() }

// prepareRollback sets a draft's pace, and fails if it starts tasks whose stored images no engine or node has.
func (s *Server) prepareRollback(ctx context.Context, d *draft.Draft, pace string) error {
	if err := d.SetPace(s.Store.View(), pace); err != nil {
		return err
	}
	if images := d.NeededImages(s.Store.View()); len(images) > 0 {
		return s.Images.Available(ctx, images)
	}
	return nil
}

// RestartService replaces all tasks of a service.
func (s *Server) RestartService(
	ctx context.Context, r *connect.Request[api.RestartServiceRequest],
) (*connect.Response[api.ApplyResponse], error) {
	d, err := s.drafts().Restart(ctx, r.Msg.Service)
	if err == nil {
		err = s.drafts().CheckPresence(ctx, d)
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	return s.commit(ctx, d)
}

// UpdateService changes fields of a service's specification, as a new release.
func (s *Server) UpdateService(
	ctx context.Context, r *connect.Request[api.UpdateServiceRequest],
) (*connect.Response[api.ApplyResponse], error) {
	d, err := s.drafts().Update(ctx, r.Msg.Service, r.Msg.Fields)
	if err == nil && !isDryRun(r.Msg) {
		err = draft.RefuseRisks(s.settleRisks(ctx, d, s.findDetachedData(ctx, d, withoutSizes), r.Msg.Accept))
	}
	if err == nil && !isDryRun(r.Msg) {
		err = s.drafts().CheckPresence(ctx, d)
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	return s.previewOrCommit(ctx, d, isDryRun(r.Msg))
}

// RemoveService removes one service from its stack. The next release of a playbook that declares it
// creates it again.
func (s *Server) RemoveService(
	ctx context.Context, r *connect.Request[api.RemoveServiceRequest],
) (*connect.Response[api.ApplyResponse], error) {
	d, err := s.drafts().RemoveService(ctx, r.Msg.Service, r.Msg.Force)
	if v := s.Store.View(); err == nil {
		err = draft.RefuseRisks(d.Risks(v, d.DetachedFiles(v), r.Msg.Accept))
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	return s.commit(ctx, d)
}

// SetStack stops, starts or removes a stack.
func (s *Server) SetStack(
	ctx context.Context, r *connect.Request[api.SetStackRequest],
) (*connect.Response[api.SetStackResponse], error) {
	v := s.Store.View()
	if v.Stack(r.Msg.Name) == nil {
		return nil, notFound(v, "stack", r.Msg.Name)
	}
	// CheckRemoval refuses to break other stacks' references to its services, and suggests --force. If they still use
	// its networks, that wouldn't help, so Apply is left to refuse the removal with a message of its own.
	if r.Msg.Action == api.StackRemove && !r.Msg.Force && !hasNetworksInUse(v, r.Msg.Name) {
		if err := draft.CheckRemoval(v, r.Msg.Name); err != nil {
			return nil, s.draftError(err)
		}
	}
	// A stack with a ttl is meant to go with all of its data.
	if r.Msg.Action == api.StackRemove && v.Stack(r.Msg.Name).ExpiresAt == nil {
		if err := draft.CheckRemovedFiles(v, r.Msg.Accept, v.ServicesOf(r.Msg.Name)...); err != nil {
			return nil, s.draftError(err)
		}
	}
	out := &api.SetStackResponse{}
	if r.Msg.Action == api.StackStart {
		out.Warnings = s.drafts().StartWarnings(ctx, r.Msg.Name)
	}
	_, err := s.propose(ctx, &api.Command{
		Kind: &api.Command_SetStack{SetStack: &api.SetStack{Name: r.Msg.Name, Action: r.Msg.Action}},
	})
	return respond(out, err)
}

// hasNetworksInUse reports whether other stacks would lose a network if a stack had none.
func hasNetworksInUse(v state.View, stack string) bool { return v.StillUsed(stack, nil) != "" }
