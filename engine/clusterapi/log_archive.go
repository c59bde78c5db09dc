package clusterapi

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/audit"
	"orch/internal/bytesize"
)

// SetLogArchive changes how much each node keeps of the logs of ended tasks.
func (s *Server) SetLogArchive(
	ctx context.Context, r *connect.Request[api.SetLogArchiveRequest],
) (*connect.Response[api.SetLogArchiveResponse], error) {
	size := r.Msg.Size
	if size == nil || *size > 0 && *size < 1<<20 { // a forgotten unit would delete all logs
		return nil, connect.NewError(connect.CodeInvalidArgument, errors.New(
			"the log archive needs a size of at least 1 MiB, such as 500m or 2g, or 0 to keep no logs"))
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: bytesize.Format(*size)})
	set := &api.SetCluster{LogArchiveSize: size}
	if _, err := s.propose(ctx, &api.Command{Kind: &api.Command_SetCluster{SetCluster: set}}); err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.SetLogArchiveResponse{}), nil
}
