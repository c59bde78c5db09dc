package clusterapi

import (
	"context"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
)

// RefreshStack installs newer images of a stack's tags, as a release. The response lists them, also in a dry run.
func (s *Server) RefreshStack(
	ctx context.Context, r *connect.Request[api.RefreshStackRequest],
) (*connect.Response[api.ApplyResponse], error) {
	options := draft.RefreshOptions{Services: r.Msg.Services, Images: r.Msg.Images}
	d, err := s.drafts().Refresh(ctx, r.Msg.Stack, options)
	if err == nil && !r.Msg.DryRun && len(d.Images) > 0 {
		err = s.drafts().CheckPresence(ctx, d)
	}
	if err == nil && !r.Msg.DryRun {
		err = draft.RefuseRisks(s.settleRisks(ctx, d, nil, r.Msg.Accept))
	}
	if err != nil {
		return nil, s.draftError(err)
	}
	out, err := s.previewOrCommit(ctx, d, r.Msg.DryRun)
	if err == nil {
		out.Msg.Images = d.Images
	}
	return out, err
}
