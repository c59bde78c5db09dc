package clusterapi

import (
	"context"
	"slices"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/spec"
	"orch/engine/state"
)

// ListConfigs returns the configs of a stack, or of all, with the services that use them.
func (s *Server) ListConfigs(
	ctx context.Context, r *connect.Request[api.ListConfigsRequest],
) (*connect.Response[api.ListConfigsResponse], error) {
	v, out := s.Store.View(), &api.ListConfigsResponse{}
	if name := r.Msg.Stack; name != "" && v.Stack(name) == nil {
		return nil, notFound(v, "stack", name)
	}
	for _, st := range v.Stacks() {
		if st.Removed || r.Msg.Stack != "" && r.Msg.Stack != st.Name {
			continue
		}
		stack := s.withheld(ctx, v, st.Name).Conceal(draft.Effective(v, st))
		for _, c := range stack.GetConfigs() {
			out.Configs = append(out.Configs, configStatus(v, stack, c))
		}
	}
	return connect.NewResponse(out), nil
}

func configStatus(v state.View, stack *api.StackSpec, c *api.ConfigSpec) *api.ConfigStatus {
	out := &api.ConfigStatus{Stack: stack.Name, Config: c}
	for _, svc := range stack.Services {
		isIt := func(f *api.FileRef) bool { return f.Name == c.Name }
		mounts := slices.ContainsFunc(svc.Task.GetConfigs(), isIt) ||
			slices.ContainsFunc(stack.Volumes, func(vol *api.VolumeSpec) bool {
				return slices.ContainsFunc(vol.Files, isIt) && spec.Mounts(svc.Task, vol.Name)
			})
		if mounts || slices.ContainsFunc(svc.Routes, func(r *api.RouteSpec) bool {
			return slices.Contains(spec.RouteConfigs(r), c.Name)
		}) {
			out.Services = append(out.Services, svc.Name)
		}
	}
	for _, r := range v.Releases(stack.Name) { // oldest first
		switch old := spec.Find(r.Spec.GetConfigs(), c.Name); {
		case old == nil || old.Digest != c.Digest:
			out.Since, out.Release = nil, 0
		case out.Release == 0:
			out.Since, out.Release = r.CreatedAt, r.Number
		}
	}
	return out
}
