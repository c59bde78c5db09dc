package clusterapi

import (
	"context"
	"fmt"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/ca"
	"orch/engine/security/registry"
)

// GetPlaybook returns the sources of a release and, for the newest one, what operators have changed since the stack was
// last deployed from a playbook.
func (s *Server) GetPlaybook(
	ctx context.Context, r *connect.Request[api.GetPlaybookRequest],
) (*connect.Response[api.GetPlaybookResponse], error) {
	v := s.Store.View()
	name, number := r.Msg.Stack, r.Msg.Release
	st := v.Stack(name)
	if st == nil {
		return nil, notFound(v, "stack", name)
	}
	out := &api.GetPlaybookResponse{Release: number}
	if number == 0 {
		out.Release, out.Amended = st.Release, draft.Amendments(v, name)
	}
	release := v.Release(name, out.Release)
	if release == nil {
		return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf(
			"stack %q has no release %d; `orch stack releases %s` lists those that are kept", name, number, name))
	}
	out.Bundle = v.Bundle(release.BundleHash)
	if out.Bundle == nil {
		return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf(
			"the sources of release %d of stack %q are no longer kept", out.Release, name))
	}
	if !registry.CanDeploy(v, ca.From(ctx), name) {
		return nil, connect.NewError(connect.CodePermissionDenied, fmt.Errorf("only operators who may deploy stack %q "+
			"can read its playbook: ask one of them, or run `orch service inspect` to see what the stack runs", name))
	}
	out.ParamsJson = release.ParamsJson
	return connect.NewResponse(out), nil
}
