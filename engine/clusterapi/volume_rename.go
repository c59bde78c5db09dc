package clusterapi

import (
	"context"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// RenameVolume gives a volume another name, as a new release of its stack.
func (s *Server) RenameVolume(
	ctx context.Context, r *connect.Request[api.RenameVolumeRequest],
) (*connect.Response[api.ApplyResponse], error) {
	if err := s.mayChange(ctx, stackOfVolume(r.Msg.Volume)); err != nil {
		return nil, err
	}
	d, err := s.drafts().RenameVolume(ctx, r.Msg, ca.From(ctx).ID, time.Now())
	if err != nil {
		return nil, s.draftError(err)
	}
	return s.commit(ctx, d)
}

// idAfterRename returns the id of a volume with its newest name, or "" if that is the name in its id.
func idAfterRename(v state.View, id string) string {
	stack, stored, _ := strings.Cut(id, "/")
	if name := v.VolumeNames(stack).Present(stored); name != stored {
		return api.VolumeID(stack, name)
	}
	return ""
}
