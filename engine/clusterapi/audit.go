package clusterapi

import (
	"context"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// Audit returns what operators did.
func (s *Server) Audit(
	_ context.Context, r *connect.Request[api.AuditRequest],
) (*connect.Response[api.AuditResponse], error) {
	all := s.Store.View().Audit(r.Msg.From, int(r.Msg.Most))
	return connect.NewResponse(&api.AuditResponse{Entries: all}), nil
}

// storeAuditEntry stores the request's audit entry before an effect that isn't a command in the log, such as revealing
// a key. The command is empty: the audit.Gate in front of the store attaches the entry.
func (s *Server) storeAuditEntry(ctx context.Context) error {
	_, err := s.propose(ctx, &api.Command{Kind: &api.Command_Audited{Audited: &api.Audited{}}})
	return err
}
